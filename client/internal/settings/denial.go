package settings

import "errors"

// ErrSharedOnly matches the denial of an acquire whose client may take the key only beside other holders.
// The command then names its flags for that.
var ErrSharedOnly = errors.New("this client has only the right acquire_shared")
