//go:build !unix

package journal

import "io/fs"

func inodeOf(fs.FileInfo) uint64 { return 0 }
