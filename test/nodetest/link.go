package nodetest

import (
	"encoding/binary"
	"iter"
	"sync/atomic"
	"time"
)

// Link is a connection to a peer that sends nothing by itself. The test pulls its frames.
type Link struct {
	Peer   string
	Closed atomic.Bool
	// Sends counts the requests to send without delay.
	Sends atomic.Int32
}

// Addr returns Peer.
func (l *Link) Addr() string { return l.Peer }

// Wake does nothing.
func (*Link) Wake() {}

// WakeSoon does nothing.
func (*Link) WakeSoon() {}

// Answer does nothing.
func (*Link) Answer() {}

// Offer takes no errand.
func (*Link) Offer(func(), time.Duration) (taken bool) { return false }

// Send increments Sends.
func (l *Link) Send() { l.Sends.Add(1) }

// Close sets Closed.
func (l *Link) Close(error) { l.Closed.Store(true) }

// Frames yields the length-prefixed frames in queued.
func Frames(queued []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := queued; len(rest) > 0; {
			size := 4 + binary.BigEndian.Uint32(rest)
			if !yield(rest[4:size]) {
				return
			}
			rest = rest[size:]
		}
	}
}
