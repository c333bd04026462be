//go:build race

package client_test

import "runtime"

// The race detector crashes when two cores run timers of one synctest bubble at the same time. See
// https://github.com/golang/go/issues/78156.
func init() { runtime.GOMAXPROCS(1) }
