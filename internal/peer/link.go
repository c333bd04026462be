package peer

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/eventloop"
)

const (
	// readBuffer is the smallest size of a link's read buffer.
	readBuffer = 64 << 10
	// closeGrace is how long a stopping node may take to write its last frames, and its peer to
	// read them.
	closeGrace = 100 * time.Millisecond
)

var errReplaced = errors.New("replaced by a newer link")

// Link is an authenticated connection to a peer. Its methods may be called concurrently, even
// after it has ended.
type Link struct {
	links       *Links
	addr        string // the peer's
	incarnation string // the peer's
	outbound    bool   // this node dialled
	sock        *eventloop.Socket
	slot        *slot // set by register
	predecessor *Link // the link that this one replaced, until that has ended
	since       time.Time
	lastFrame   atomic.Int64 // the link's age when the last frame arrived

	// The reader owns these fields.
	in        frameReader
	answerDue bool

	writer     atomic.Uint32 // the writer's state
	finishing  atomic.Bool   // the writer ends the link after the next empty Pull
	wakeup     chan struct{} // wakes an idle or delaying writer
	batchTimer *time.Timer
	inlineBuf  []byte // the buffer of writeInline
	unwritten  []byte // the part of inlineBuf that the writer must write first

	closeOnce sync.Once
	reason    error         // set before stop is closed
	stop      chan struct{} // closed by Close
	done      chan struct{} // closed when the link has ended and Down has returned
}

func newLink(ls *Links, addr, incarnation string, outbound bool, hs *handshake) *Link {
	l := &Link{
		links: ls, addr: addr, incarnation: incarnation, outbound: outbound,
		sock: eventloop.NewSocket(hs.conn), since: time.Now(),
		wakeup: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
	}
	// Only this buffer can hold early frames. Bytes that were read before the handshake are used
	// up, because the peer's proof depends on this node's nonce.
	ahead, _ := hs.in.Peek(hs.in.Buffered())
	l.in.buf, l.in.end = slices.Clone(ahead), len(ahead)
	l.writer.Store(woken) // The writer always begins with a Pull.
	l.batchTimer = time.AfterFunc(batchDelay, l.endDelay)
	l.batchTimer.Stop()
	return l
}

// Addr returns the peer's address, as in [Config.Peers].
func (l *Link) Addr() string { return l.addr }

// Close ends the link soon and discards unwritten frames. Down receives reason, unless the link is
// already ending. Close never blocks, and may be called under any mutex and from the Handler.
func (l *Link) Close(reason error) {
	l.closeOnce.Do(func() {
		l.reason = reason
		close(l.stop)
		l.sock.Interrupt()
	})
}

// finish closes the link after it has written the queued frames, which may announce a planned stop.
func (l *Link) finish() {
	l.finishing.Store(true)
	l.Wake()
	time.AfterFunc(l.links.closeGrace, func() { l.Close(ErrClosed) })
}

// run serves a registered link until it ends. The caller then closes the connection.
func (l *Link) run() {
	defer close(l.done)
	defer l.links.unregister(l)
	if l.predecessor != nil {
		<-l.predecessor.done
		l.predecessor = nil
	}
	if l.ended() {
		l.sock.Release()
		return
	}
	// Replies may wait for a frame, and waking a goroutine costs more than handling the frame.
	if !l.links.config.Load().NoEventLoop {
		l.sock.Attach()
	}
	l.sock.Prioritize() // Heartbeats must not wait for all clients.
	l.up()
	var writer sync.WaitGroup
	writer.Go(l.runWriter)
	l.Close(l.readAll())
	writer.Wait()
	l.sock.Release()
	l.links.handler.Down(l, l.reason)
}

func (l *Link) up() {
	l.slot.handlerMu.Lock()
	defer l.slot.handlerMu.Unlock()
	l.links.handler.Up(l)
}

func (l *Link) ended() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

func (l *Link) age() time.Duration { return time.Since(l.since) }

// silence returns the time since the last frame arrived.
func (l *Link) silence() time.Duration { return l.age() - time.Duration(l.lastFrame.Load()) }

// readAll reads and delivers frames until the link ends.
func (l *Link) readAll() error {
	err := l.deliver()
	read := func() (more bool) {
		if err = l.in.read(l.sock.Receive); err != nil {
			err = fmt.Errorf("reading from the peer: %w", err)
			return false
		}
		err = l.deliver()
		return err == nil
	}
	for err == nil {
		err = net.ErrClosed // An interrupted Serve may return without calling read.
		l.sock.Serve(read)
	}
	return err
}

// deliver passes all complete frames to the handler, and then answers them in one write.
func (l *Link) deliver() error {
	for {
		frame, err := l.in.next()
		if err != nil {
			l.links.logBadFrame(l, err)
			return fmt.Errorf("reading from the peer: %w", err)
		}
		if l.ended() {
			return net.ErrClosed // Close has recorded the reason.
		}
		if frame == nil {
			return l.answer()
		}
		l.lastFrame.Store(int64(l.age()))
		if err := l.links.handler.Frame(l, frame); err != nil {
			l.links.logBadFrame(l, err)
			return err
		}
	}
}

// Offer implements [Conn].
func (l *Link) Offer(errand func(), expected time.Duration) (taken bool) {
	return l.sock.Offer(errand, expected)
}
