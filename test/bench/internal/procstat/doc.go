// Package procstat reads the resource usage of a process. On systems other than Linux, every
// function returns an error.
package procstat
