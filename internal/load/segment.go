package load

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// segment is a run in the background, which lasts until the workload ends or is interrupted.
type segment struct {
	*run
	earlier  int64              // the pairs of earlier segments
	abort    context.CancelFunc // ends the segment without waiting for replies
	created  time.Time
	opened   chan struct{} // closed when all connections are open
	openedAt time.Time     // valid after opened
	done     chan struct{} // closed when all connections are closed
	err      error         // valid after done
}

func startSegment(ctx context.Context, c Config, earlier int64) *segment {
	s := &segment{
		run: newRun(c), earlier: earlier, created: time.Now(),
		opened: make(chan struct{}), done: make(chan struct{}),
	}
	aborted, abort := context.WithCancel(context.WithoutCancel(ctx))
	s.aborted, s.abort = aborted.Done(), abort
	go func() {
		defer close(s.done)
		defer s.close()
		opening, cancel := context.WithCancel(ctx)
		defer cancel()
		defer context.AfterFunc(aborted, cancel)()
		if s.err = s.open(opening); s.err != nil {
			close(s.failed)
			return
		}
		s.openedAt = time.Now()
		close(s.opened)
		s.err = s.measure(ctx)
	}()
	return s
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// completed returns the segment's pairs so far. It is safe for concurrent use.
func (s *segment) completed() int64 {
	if !isClosed(s.opened) {
		return 0
	}
	return s.units()
}

// began returns when the first requests were sent, or else when the segment started to connect.
func (s *segment) began() time.Time {
	if isClosed(s.opened) {
		return s.openedAt
	}
	return s.created
}

// lastReply returns when a finished segment was last served. Every successful reply triggers the
// slot's next request, so the request loop needs no extra bookkeeping.
func (s *segment) lastReply() time.Time {
	var last time.Duration
	for _, conn := range s.conns {
		for i := range conn.slots {
			last = max(last, conn.slots[i].sent)
		}
	}
	return epoch.Add(last)
}

// unexpected returns an error of a finished segment that no interruption explains. It looks at all
// connections, so that a broken one cannot hide a wrong reply on another. A node that wakes up
// after a pause may also have expired leases, and dropped waiters for their silence.
func (s *segment) unexpected(pause time.Duration) error {
	for i, conn := range s.conns {
		for _, err := range []error{conn.refused, conn.failure} {
			notHeld := errors.Is(err, wire.CodeNotHeld) || errors.Is(err, wire.CodeTaken)
			expired := notHeld && pause >= s.config.Lease-stallAfter
			dropped := errors.Is(err, errMalformed) && pause >= stallAfter
			if err != nil && !isTransient(err) && !expired && !dropped {
				return s.connError(outcome{i, err})
			}
		}
	}
	return nil
}

// checkToken returns an error unless a token that was granted after the segment had finished is
// greater than all of the segment's tokens.
func (s *segment) checkToken(token uint64) error {
	text := strconv.AppendUint(nil, token, 10)
	for _, conn := range s.conns {
		if !conn.last.isBelow(text) {
			return fmt.Errorf("fencing tokens went backwards: %s was granted after %s", text, conn.last.text())
		}
	}
	return nil
}

// mayHoldLocks reports whether a finished segment has a request without a reply, or was rejected
// for a reason that can also apply to a release.
func (s *segment) mayHoldLocks() bool {
	for _, conn := range s.conns {
		if conn.failure != nil || isTransient(conn.refused) && !errors.Is(conn.refused, errConnAge) {
			return true
		}
	}
	return false
}
