//go:build !unix

package settings

import "io/fs"

// ownerOf reports no owner, because Windows uses ACLs instead of modes.
func ownerOf(fs.FileInfo) (_ owner, known bool) { return owner{}, false }

func isReadOnly(string) bool { return false }
