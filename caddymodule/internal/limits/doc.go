// Package limits detects the process's open file limit and memory limit, and calculates how much of
// each the lock server may use. It also lifts a limit of one processor.
package limits
