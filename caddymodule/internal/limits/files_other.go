//go:build !unix

package limits

// openFileLimit returns the process's open file limit.
func openFileLimit() int { return unlimitedFiles }
