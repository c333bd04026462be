package peer

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"time"
)

const (
	// pullSize is roughly how many bytes the writer pulls at once.
	pullSize = 256 << 10
	// writeSize bytes must get through within Config.Timeout, so a slow link does not time out.
	writeSize = 64 << 10
	// batchDelay is how long WakeSoon waits for more frames. On both nodes, a write of a few
	// entries costs as much as a write of a thousand.
	batchDelay = time.Millisecond
)

// The states of a link's writer.
const (
	idle          uint32 = iota // waits for wakeup
	delaying                    // waits for wakeup or for the batch timer
	busy                        // pulls or writes
	busyThenDelay               // is busy, and will pull again after batchDelay
	woken                       // will pull again at once
)

// Wake announces frames to Pull. It never blocks, and may be called under any mutex and from the
// Handler. It costs one atomic load if a Pull is already due, and does nothing on an ended link.
func (l *Link) Wake() {
	if l.writer.Load() == woken {
		return
	}
	if was := l.writer.Swap(woken); was == idle || was == delaying {
		signal(l.wakeup)
	}
}

// WakeSoon is like Wake, but lets the frames wait a millisecond so that more can join them.
func (l *Link) WakeSoon() {
	for {
		switch l.writer.Load() {
		case idle:
			if l.writer.CompareAndSwap(idle, delaying) {
				l.batchTimer.Reset(batchDelay)
				return
			}
		case busy:
			if l.writer.CompareAndSwap(busy, busyThenDelay) {
				return
			}
		default:
			return
		}
	}
}

// endDelay is the batch timer's callback. A stale timer only ends a later delay early.
func (l *Link) endDelay() {
	if l.writer.CompareAndSwap(delaying, woken) {
		signal(l.wakeup)
	}
}

// Answer is like Wake, for a short reply to the current frame. The reader writes the reply itself,
// which saves waking the writer. Call it only from Frame of the same link, and on only one side of
// a link, because two readers that both write could deadlock.
func (l *Link) Answer() { l.answerDue = true }

// answer writes the reply that Answer announced, if any. It blocks only if the socket has no TryWrite,
// as with TLS outside an event loop. The reader then runs in its own goroutine.
func (l *Link) answer() (err error) {
	if !l.answerDue {
		return nil
	}
	l.answerDue = false

	if l.sock.CanTryWrite() {
		l.Send()
		return nil
	}
	l.writeInline(func(frames []byte) int {
		if err = l.write(frames); err != nil {
			l.Close(err) // No write may follow a partial frame.
		}
		return len(frames)
	})
	if err != nil {
		return fmt.Errorf("answering the peer: %w", err)
	}
	return nil
}

// Send is like Wake, but writes in the calling goroutine as far as that does not block. It must
// not be called under a mutex that Pull takes.
func (l *Link) Send() {
	if !l.sock.CanTryWrite() {
		l.Wake()
		return
	}
	l.writeInline(l.sock.TryWrite)
}

// writeInline pulls and writes once in place of the sleeping writer, and wakes the writer for any
// rest. If the writer is not asleep, it only calls Wake.
func (l *Link) writeInline(write func(frames []byte) (n int)) {
	if !l.writer.CompareAndSwap(idle, busy) && !l.writer.CompareAndSwap(delaying, busy) {
		l.Wake()
		return
	}
	l.inlineBuf = l.links.handler.Pull(l, l.inlineBuf[:0], readBuffer)
	l.unwritten = l.inlineBuf[write(l.inlineBuf):]
	more := len(l.unwritten) > 0 || len(l.inlineBuf) >= readBuffer
	if cap(l.inlineBuf) > maxKeptBuffer {
		l.inlineBuf = nil
	}
	if more || !l.writer.CompareAndSwap(busy, idle) {
		l.writer.Store(woken)
		signal(l.wakeup)
	}
}

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// runWriter is the writer's goroutine.
func (l *Link) runWriter() {
	reason := l.writeAll()
	if !errors.Is(reason, ErrClosed) {
		// The peer may have announced its stop just before. Give the reader time to see that.
		select {
		case <-l.stop:
		case <-time.After(l.links.closeGrace):
		}
	}
	l.Close(reason)
}

// writeAll pulls and writes until the link ends.
func (l *Link) writeAll() error {
	defer l.batchTimer.Stop()
	defer l.writer.Store(woken) // Keeps WakeSoon from restarting the timer.
	var buf []byte
	for !l.ended() {
		if err := l.write(l.unwritten); err != nil {
			return fmt.Errorf("writing to the peer: %w", err)
		}
		l.unwritten = nil
		l.writer.Store(busy) // From here on, a Wake causes another Pull.
		// Only a Pull that begins after finish is sure to see the last frames.
		last := l.finishing.Load()
		buf = l.links.handler.Pull(l, buf[:0], pullSize)
		if len(buf) == 0 {
			if last {
				return ErrClosed
			}
			l.sleep()
			continue
		}
		if err := l.write(buf); err != nil {
			return fmt.Errorf("writing to the peer: %w", err)
		}
		if cap(buf) > maxKeptBuffer {
			buf = nil
		}
		if l.writer.Load() == busyThenDelay {
			l.sleep()
		}
	}
	return nil
}

// sleep blocks until the writer is woken, which may already have happened, or the link ends.
func (l *Link) sleep() {
	if !l.writer.CompareAndSwap(busy, idle) {
		if !l.writer.CompareAndSwap(busyThenDelay, delaying) {
			return
		}
		l.batchTimer.Reset(batchDelay)
	}
	select {
	case <-l.wakeup:
	case <-l.stop:
		if was := l.writer.Swap(woken); was != idle && was != delaying {
			<-l.wakeup // Wait for a writeInline in progress.
		}
	}
}

// write writes buf in pieces, each within Config.Timeout.
func (l *Link) write(buf []byte) error {
	for piece := range slices.Chunk(buf, writeSize) {
		if l.ended() {
			return net.ErrClosed
		}
		l.sock.SetWriteDeadline(time.Now().Add(l.links.config.Load().Timeout))
		if _, err := l.sock.Write(piece); err != nil {
			return err
		}
	}
	return nil
}
