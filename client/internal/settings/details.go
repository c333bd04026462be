package settings

import "sync/atomic"

// Note is the note of a command's acquires.
type Note struct {
	Text string
	// Dropped reports whether the latest attempt went to a server that is too old for notes.
	Dropped atomic.Bool
}

// Package client sets these, so that the command can write and read notes without a public option.
var (
	// WithNote is a func(*Note) client.LockOption.
	WithNote any
	// WithDetails is the client.Option without which the next three get no [wire.Details].
	WithDetails any
	// Blocker and Waiting are like the method expressions of *client.Client with these names. They also
	// return the details of the reply, before the error.
	Blocker, Waiting any
	// MaxLease is a func(*client.Client, context.Context) time.Duration. It returns the longest lease that
	// the server allows the client, or 0 if the server does not say.
	MaxLease any
)
