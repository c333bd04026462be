package peer

import (
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
)

// RestTime is how long [Link.Rest] leaves a link unread.
const RestTime = eventloop.RestTime

// maxRestingRead is the largest read after which a link rests. A larger one may have left input behind,
// and resting would then limit the link to one read for each rest.
const maxRestingRead = 8 << 10

// Buffered reports whether the next frame has been read completely. It is delivered right after the
// current one, unless the link ends. Call it only from Frame of the same link.
func (l *Link) Buffered() bool {
	size, _ := l.in.size()
	return size > 0 && l.in.end-l.in.begin >= headerSize+size
}

// Rest lets the frames that are not read yet collect in the socket for [RestTime]. The node then wakes
// once for all of them. Call it only from Frame of the same link. Without an event loop it does nothing.
func (l *Link) Rest() {
	if l.in.end <= maxRestingRead {
		l.sock.Rest()
	}
}

// Offer implements [Conn].
func (l *Link) Offer(errand func(), expected time.Duration) (taken bool) {
	return l.sock.Offer(errand, expected)
}
