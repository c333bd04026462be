package peer

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/replication/eventloop"
	"github.com/caddylock/caddylock/replication/prompt"
)

const (
	// readBuffer is what is read at once of small frames.
	readBuffer = 64 << 10
	// pullSize is about how much is pulled, and so written, at once.
	pullSize = 256 << 10
	// writeSize is how much must get through within Config.Timeout: a slow link
	// that moves is not a stuck one.
	writeSize = 64 << 10
)

// lullTime is how long what [Link.WakeSoon] announces waits for more. To write a few
// entries costs as much as to write a thousand, here and where they are read.
const lullTime = time.Millisecond

// What a link's writer does. Whoever wakes it needs no more than a look at it as long
// as the next Pull is still to come.
const (
	asleep uint32 = iota // waits for wakeup
	dozing               // the same, and the end of the lull will wake it
	awake                // pulls or writes, and nobody has woken it since it began
	hinted               // the same, but it will pull again after a lull
	woken                // will pull again at once
)

// errReplaced: a newer link to the same peer took this one's place.
var errReplaced = errors.New("replaced by a newer link")

// Link is an authenticated connection to a peer. All its methods may be called
// concurrently, also after it has ended.
type Link struct {
	links       *Links
	addr        string // the peer's
	incarnation string // the peer's
	mine        bool   // this node dialled
	conn        net.Conn
	// looped is conn if an event loop waits for it; nil if not.
	looped eventloop.Conn
	in     received
	before *Link        // whose place this one took; run waits for its end
	since  time.Time    // of the claim
	heard  atomic.Int64 // when the last frame came, in nanoseconds after since

	writer    atomic.Uint32
	finishing atomic.Bool   // the writer ends the link once there is nothing to pull
	wakeup    chan struct{} // one place: the writer is to leave asleep or dozing
	lull      *time.Timer

	// tryWrite writes to conn without waiting; nil if that is not possible.
	tryWrite func(p []byte) (n int)
	// answers belongs to the reader: it has to write.
	answers bool
	// short is the buffer of who writes while the writer sleeps, and rest what of it the
	// writer has to write first.
	short, rest []byte

	stop chan struct{} // closed once the link is to end
	done chan struct{} // closed once it has ended, Down included

	mu     sync.Mutex // guards the rest, and conn's deadlines against retire
	ending bool
	gone   bool // conn is not this link's any more
	why    error
}

func newLink(ls *Links, addr, incarnation string, mine bool, conn net.Conn, in *bufio.Reader) *Link {
	l := &Link{
		links: ls, addr: addr, incarnation: incarnation, mine: mine,
		conn: conn, since: time.Now(),
		wakeup: make(chan struct{}, 1), stop: make(chan struct{}), done: make(chan struct{}),
	}
	if w := prompt.NewWriter(conn); w != nil {
		l.tryWrite = w.Write
	}
	// All that came behind the handshake is in this buffer: nobody can end a handshake with
	// what it sent before it began.
	ahead, _ := in.Peek(in.Buffered())
	l.in.buf, l.in.end = slices.Clone(ahead), len(ahead)
	// The writer begins with a Pull, whether somebody wakes it or not.
	l.writer.Store(woken)
	l.lull = time.AfterFunc(lullTime, l.endLull)
	l.lull.Stop()
	return l
}

// Addr is the peer's address, as in [Config.Peers].
func (l *Link) Addr() string { return l.addr }

// Wake says that there is something to Pull. It never blocks, may be called under
// any lock and from inside calls of the Handler, and costs one look at an atomic
// while the next Pull is still to come. After the link's end it does nothing.
func (l *Link) Wake() {
	if l.writer.Load() == woken {
		return
	}
	if was := l.writer.Swap(woken); was == asleep || was == dozing {
		l.signal()
	}
}

// WakeSoon is Wake for what may wait for a millisecond, so that more goes out with it.
func (l *Link) WakeSoon() {
	for {
		switch l.writer.Load() {
		case asleep:
			if l.writer.CompareAndSwap(asleep, dozing) {
				l.lull.Reset(lullTime)
				return
			}
		case awake:
			if l.writer.CompareAndSwap(awake, hinted) {
				return
			}
		default:
			return
		}
	}
}

// endLull is the timer's. One that was set for an earlier lull ends this one early.
func (l *Link) endLull() {
	if l.writer.CompareAndSwap(dozing, woken) {
		l.signal()
	}
}

// Answer is Wake for a short answer to the frame that the Handler is taking in. The
// reader writes it itself, which saves the time to wake the writer. It may be called
// inside Frame of the same link only, and by one side of a link only: two readers that
// write could wait for each other.
func (l *Link) Answer() { l.answers = true }

// answer pulls and writes once, unless the writer is at it. It waits only where nothing else
// is possible, as with TLS and without event loops: there the reader has a goroutine of its own.
func (l *Link) answer() (err error) {
	l.answers = false
	if l.tryWrite != nil {
		l.Send()
		return nil
	}
	l.standIn(func(frames []byte) (rest []byte) {
		if err = l.write(frames); err != nil {
			l.Close(err) // before anybody writes behind half a frame
		}
		return nil
	})
	return err
}

// Send is Wake for who has the time to write: what the socket takes at once is written when
// it returns. It must not be called under a lock that Pull takes.
func (l *Link) Send() {
	if l.tryWrite == nil {
		l.Wake()
		return
	}
	l.standIn(func(frames []byte) (rest []byte) { return frames[l.tryWrite(frames):] })
}

// standIn pulls once, and has write write that, if the writer sleeps; else it wakes it. What
// write leaves is for the writer.
func (l *Link) standIn(write func(frames []byte) (rest []byte)) {
	if !l.writer.CompareAndSwap(asleep, awake) && !l.writer.CompareAndSwap(dozing, awake) {
		l.Wake()
		return
	}
	l.short = l.links.handler.Pull(l, l.short[:0], readBuffer)
	l.rest = write(l.short)
	much := len(l.short) >= readBuffer
	if cap(l.short) > keptBuffer {
		l.short = nil
	}
	if len(l.rest) > 0 || much || !l.writer.CompareAndSwap(awake, asleep) {
		// There is more, and the writer sleeps.
		l.writer.Store(woken)
		l.signal()
	}
}

func (l *Link) signal() {
	select {
	case l.wakeup <- struct{}{}:
	default:
	}
}

// Close ends the link soon, and Down will be told why unless it ends by something
// else before. It never blocks, and may be called under any lock and from inside
// calls of the Handler. What was not yet written is lost.
func (l *Link) Close(why error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.ending {
		return
	}
	l.ending, l.why = true, why
	close(l.stop)
	if !l.gone {
		_ = l.conn.SetDeadline(past)
	}
}

// lastWords is how long what was queued before the end of a node may take to be written, and to
// be read by its peer.
const lastWords = 100 * time.Millisecond

// finish is Close for a node that ends, but what there is to pull is written first: that the node
// stops as planned, for one.
func (l *Link) finish() {
	l.finishing.Store(true)
	l.Wake()
	time.AfterFunc(l.links.lastWords, func() { l.Close(ErrClosed) })
}

// run serves a link that has claimed its slot, until it has ended. Its connection
// is the caller's again then. The link that it replaced comes first.
func (l *Link) run() {
	defer close(l.done)
	defer l.links.leave(l)
	if l.before != nil {
		<-l.before.done
		l.before = nil
	}
	if l.ended() {
		_ = l.retire()
		return
	}
	l.enterLoop()
	l.up()
	written := make(chan struct{})
	go func() {
		defer close(written)
		why := l.writeAll()
		if !errors.Is(why, ErrClosed) {
			l.awaitReader()
		}
		l.Close(why)
	}()
	l.Close(l.readAll())
	<-written
	l.links.handler.Down(l, l.retire())
}

// awaitReader leaves the reader a moment when nothing can be written any more. The peer has gone
// perhaps, and said so just before: what it sent is still to be read then.
func (l *Link) awaitReader() {
	select {
	case <-l.stop:
	case <-time.After(l.links.lastWords):
	}
}

// up reports the link, but not in the middle of a report that its peer cannot be
// reached.
func (l *Link) up() {
	calls := l.links.callsTo(l)
	calls.Lock()
	defer calls.Unlock()
	l.links.handler.Up(l)
}

// retire gives the connection back. It returns why the link has ended.
func (l *Link) retire() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.gone = true
	if l.looped != nil {
		_ = l.looped.Close() // Its owner has closed only what it was before.
	}
	return l.why
}

func (l *Link) ended() bool {
	select {
	case <-l.stop:
		return true
	default:
		return false
	}
}

// lasted is for how long the link has held its slot.
func (l *Link) lasted() time.Duration { return time.Since(l.since) }

// silence is for how long no frame has come.
func (l *Link) silence() time.Duration {
	return l.lasted() - time.Duration(l.heard.Load())
}

// enterLoop has an event loop wait for frames, if that is possible: to wake a goroutine for
// each costs more than to take it in, and replies may wait for it.
func (l *Link) enterLoop() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if looped := eventloop.Move(l.conn); looped != nil {
		looped.Prefer() // Heartbeats must not wait for all clients.
		l.conn, l.looped, l.tryWrite = looped, looped, looped.TryWrite
	}
	if l.ending {
		_ = l.conn.SetDeadline(past) // The loop knows of no deadline yet.
	}
}

// readAll hands out frames until there are none any more.
func (l *Link) readAll() error {
	err := l.takeIn()
	for err == nil {
		if l.looped == nil {
			err = l.readOnce(l.conn.Read)
			continue
		}
		err = net.ErrClosed // Serve returns as well when a deadline has passed.
		l.looped.Serve(func() (more bool) {
			err = l.readOnce(l.looped.TryRead)
			return err == nil
		})
	}
	return err
}

// readOnce reads what is there, and takes it in.
func (l *Link) readOnce(read func(p []byte) (int, error)) error {
	if err := l.in.read(read); err != nil {
		return fmt.Errorf("reading from the peer: %w", err)
	}
	return l.takeIn()
}

// takeIn hands out the frames that have come whole.
func (l *Link) takeIn() error {
	for {
		frame, err := l.in.next()
		if err != nil {
			l.links.misunderstood(l, err)
			return fmt.Errorf("reading from the peer: %w", err)
		}
		if l.ended() {
			return net.ErrClosed // Close has said why
		}
		if frame == nil {
			return nil
		}
		l.heard.Store(int64(l.lasted()))
		if err := l.links.handler.Frame(l, frame); err != nil {
			l.links.misunderstood(l, err)
			return err
		}
		if l.answers {
			if err := l.answer(); err != nil {
				return fmt.Errorf("answering the peer: %w", err)
			}
		}
	}
}

// writeAll pulls and writes until the link ends.
func (l *Link) writeAll() error {
	defer l.lull.Stop()
	defer l.writer.Store(woken) // Nobody sets the timer any more.
	var buf []byte
	for !l.ended() {
		if err := l.write(l.rest); err != nil {
			return fmt.Errorf("writing to the peer: %w", err)
		}
		l.rest = nil
		// Whoever wakes the writer from here on causes another Pull.
		l.writer.Store(awake)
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
		if cap(buf) > keptBuffer {
			buf = nil
		}
		if l.writer.Load() == hinted {
			l.sleep()
		}
	}
	return nil
}

// sleep returns once the writer is woken, which may have happened already, or the
// link ends.
func (l *Link) sleep() {
	if !l.writer.CompareAndSwap(awake, asleep) {
		if !l.writer.CompareAndSwap(hinted, dozing) {
			return
		}
		l.lull.Reset(lullTime)
	}
	select {
	case <-l.wakeup:
	case <-l.stop:
		if was := l.writer.Swap(woken); was != asleep && was != dozing {
			<-l.wakeup // of who still stands in
		}
	}
}

// write writes buf in pieces, each within Config.Timeout.
func (l *Link) write(buf []byte) error {
	for len(buf) > 0 {
		_ = l.conn.SetWriteDeadline(time.Now().Add(l.links.settings.Load().timeout))
		// The deadline must not undo the one of a Close. A Close that comes after
		// this look sets its own after ours.
		if l.ended() {
			return net.ErrClosed
		}
		n, err := l.conn.Write(buf[:min(len(buf), writeSize)])
		if err != nil {
			return err
		}
		buf = buf[n:]
	}
	return nil
}
