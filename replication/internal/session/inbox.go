package session

import (
	"sync"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	largeInbox = 16 << 10
	// maxReplyRatio bounds the size of a reply relative to its request. "Q k" is the worst case.
	maxReplyRatio = 16
)

// largeInboxes are pooled, so that an idle connection has none.
var largeInboxes = sync.Pool{New: func() any { return new([largeInbox]byte) }}

// inbox holds the input that is not processed yet. It switches to a large buffer while the client
// sends a lot, because reading and writing cost more than processing. 64 KiB would be slower again.
type inbox struct {
	// buf is either small or large.
	buf, small []byte
	large      *[largeInbox]byte
	filled     int
}

func newInbox() inbox {
	small := make([]byte, wire.MaxLine)
	return inbox{buf: small, small: small}
}

func (in *inbox) bytes() []byte { return in.buf[:in.filled] }

// consume removes n bytes. It uses the large buffer only if the replies to it fit into maxOutbox.
func (in *inbox) consume(n, maxOutbox int) {
	rest := in.buf[n:in.filled]
	switch {
	case in.large == nil && in.filled == len(in.small) && maxOutbox >= maxReplyRatio*largeInbox:
		in.large = largeInboxes.Get().(*[largeInbox]byte)
		in.buf = in.large[:]
	case in.large != nil && in.filled < len(in.small):
		in.buf = in.small
		defer in.release()
	}
	in.filled = copy(in.buf, rest)
}

// release returns the large buffer to the pool.
func (in *inbox) release() {
	if in.large != nil {
		largeInboxes.Put(in.large)
		in.large = nil
	}
}
