package input

import (
	"regexp"
	"sync"
)

// lazyRegexp compiles a pattern at its first use. Most patterns only explain an error, and compiling all of them
// would take a noticeable part of a short command's time.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
