//go:build !linux && !darwin

package journal

import "os"

func birthOf(*os.File) int64 { return 0 }
