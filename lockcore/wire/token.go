package wire

import "strconv"

// FormatToken formats a fencing token as a string for logs and JSON. Readers such as jq and
// browsers would round a JSON number above 2^53.
func FormatToken(token uint64) string { return strconv.FormatUint(token, 10) }
