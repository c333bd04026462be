package client

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// strayGrant is a grant that no call waits for.
type strayGrant struct {
	key   string
	token uint64
}

// readLoop processes replies until the connection fails or is closed.
func (cn *conn) readLoop() {
	for _, msg := range cn.earlyNotices {
		cn.link.client.router.handleNotice(cn, msg)
	}
	for {
		// Process before reading, because lines may have arrived together with the hello reply.
		notices, err := cn.deliverReplies(cn.lastRead.Load())
		for _, msg := range notices {
			cn.link.client.router.handleNotice(cn, msg)
		}
		if err == nil {
			err = cn.in.fill()
		}
		if err != nil {
			cn.close(err)
			return
		}
		cn.lastRead.Store(cn.link.client.now())
	}
}

// deliverReplies processes the buffered lines and returns the notices among them. It wakes the
// callers only at the end, because they would otherwise contend for cn.mu.
func (cn *conn) deliverReplies(at int64) ([]notice, error) {
	notices, err := cn.handleLines(at)
	for i, cl := range cn.finished {
		cl.finish()
		cn.finished[i] = nil
	}
	cn.finished = cn.finished[:0]
	for _, s := range cn.strays {
		cn.link.client.opts.log.Debug("releasing a grant that no call waits for",
			"key", s.key, "token", wire.FormatToken(s.token))
	}
	cn.strays = cn.strays[:0]
	return notices, err
}

func (cn *conn) handleLines(at int64) ([]notice, error) {
	cn.mu.Lock()
	defer cn.mu.Unlock()
	cn.notices = cn.notices[:0]
	for {
		line, ok := cn.in.next()
		if !ok || cn.err != nil {
			return cn.notices, nil
		}
		if err := cn.handleLine(line, at); err != nil {
			return cn.notices, err
		}
	}
}

// handleLine processes one line that arrived at the given instant. After an error the connection
// must be closed. cn.mu must be held.
func (cn *conn) handleLine(line []byte, at int64) error {
	r := &cn.reply
	if err := wire.ParseReply(line, r); err != nil {
		return fmt.Errorf("%w: %q", err, line)
	}
	switch {
	case r.Kind == wire.KindPong:
		cn.handlePong(r.Tag)
		return nil
	case r.Kind == wire.KindGaveUp:
		return nil
	case r.Kind == wire.KindMoved && r.Op == 0:
		cn.notices = append(cn.notices, notice{addr: string(r.Addr), generation: r.Generation})
		return nil
	case r.Kind == wire.KindError && r.Op == 0:
		return serverError(r.Text)
	}
	cl := cn.findCall(r)
	if cl == nil {
		delete(cn.forgottenRenewals, r.Tag)
		return cn.handleUnmatched(r)
	}
	if !answers(r, &cl.req) {
		return fmt.Errorf("the reply does not match the request with its tag: %q", line)
	}
	pool, err := poolResultOf(r, &cl.req)
	if err != nil {
		return fmt.Errorf("%w: %q", err, line)
	}

	delete(cn.pending, cl.req.Tag)
	if r.Kind == wire.KindGranted {
		cn.grants[cn.grantCount%maxGrants] = r.Token
		cn.grantCount++
	}
	if !cn.seenActive && cl.seq > cn.inactiveSeq && showsActive(r) {
		cn.seenActive = true
		cn.notices = append(cn.notices, notice{})
	}
	notBefore := cn.lastEcho
	if cn.link.client.harnessed() {
		notBefore = at
	}
	cn.noteEcho(cl.sent)
	cl.setReply(r, at, notBefore)
	cl.result.pool = pool
	cn.finished = append(cn.finished, cl)
	return nil
}

// noteEcho records that a request sent at the given instant has a reply. A server replies in the
// order in which it decides, so it decided every later reply after that instant.
func (cn *conn) noteEcho(sent int64) { cn.lastEcho = max(cn.lastEcho, sent) }

// serverError wraps the text that a server sends before it closes a connection.
func serverError(text []byte) error { return fmt.Errorf("error from the server: %s", text) }

// findCall returns the pending call that r answers, or nil. An untagged reply answers the oldest
// call with the same op and key.
func (cn *conn) findCall(r *wire.Reply) *call {
	if r.Tag != 0 {
		return cn.pending[r.Tag]
	}
	var oldest *call
	for _, cl := range cn.pending {
		if answers(r, &cl.req) && (oldest == nil || cl.seq < oldest.seq) {
			oldest = cl
		}
	}
	return oldest
}

var errServerNotReading = errors.New("the server sends unexpected grants and does not read their releases")

// handleUnmatched handles a reply without a pending call. It releases a stray grant, and counts
// the requests that a replay must repeat.
func (cn *conn) handleUnmatched(r *wire.Reply) error {
	c := cn.link.client
	if isRetryable(r.Kind, r.Code) {
		cn.unexecuted++
	}
	if r.Kind == wire.KindError && rejectsCredentials(r.Code) {
		cn.denials++
	}
	if r.Kind != wire.KindGranted || slices.Contains(cn.grants[:], r.Token) || c.locks.holds(string(r.Key), r.Token) {
		return nil
	}
	if _, rerouted := cn.rerouted[r.Tag]; rerouted {
		return nil
	}
	if len(cn.out) > 2*maxOut {
		return errServerNotReading // unlike a sender, readLoop must not wait for space
	}
	c.count.strays.Add(1)
	cn.strays = append(cn.strays, strayGrant{string(r.Key), r.Token})
	cn.appendRequest(&wire.Request{Op: wire.OpRelease, Tag: c.newTag(), Token: r.Token, Key: r.Key})
	return nil
}

// showsActive reports whether only an active node can have sent r. A standby answers
// bad-lease itself if it cannot parse the request.
func showsActive(r *wire.Reply) bool {
	return !isRetryable(r.Kind, r.Code) && r.Code != wire.CodeBadLease && r.Kind != wire.KindCan
}

// answers reports whether r fits the op and the key of req. A list of abilities has no key, and a
// reply about a pool has its name or a member.
func answers(r *wire.Reply, req *wire.Request) bool {
	if !bytes.Equal(req.Key, r.Key) && r.Kind != wire.KindCan && r.Kind != wire.KindWhy && (req.Members == nil || r.Tag == 0) {
		return false
	}
	switch r.Kind {
	case wire.KindGranted:
		return req.Op == wire.OpAcquire && req.Members == nil
	case wire.KindMembers:
		return req.Op == wire.OpAcquire && req.Members != nil
	case wire.KindOffered:
		return req.Op == wire.OpAcquire && (req.Members != nil || req.Offer)
	case wire.KindTimeout:
		return req.Op == wire.OpAcquire
	case wire.KindMoved, wire.KindError:
		return req.Op.Letter() == r.Op.Letter()
	case wire.KindWhy:
		return req.Why
	default:
		return req.Op == wire.Op(r.Kind) && !req.Why
	}
}

var errLongLine = errors.New("the server sent a line longer than the protocol's 4096 bytes")

// lineReader splits the bytes of a connection into lines.
type lineReader struct {
	from       net.Conn
	buf        []byte
	start, end int
}

func newLineReader(from net.Conn) lineReader {
	return lineReader{from: from, buf: make([]byte, 8*wire.MaxLine)}
}

// next returns the next complete line in the buffer, without its LF. The line is valid until the
// next fill.
func (l *lineReader) next() (line []byte, ok bool) {
	i := bytes.IndexByte(l.buf[l.start:l.end], '\n')
	if i < 0 {
		return nil, false
	}
	line = l.buf[l.start : l.start+i]
	l.start += i + 1
	return line, true
}

// fill waits for more bytes.
func (l *lineReader) fill() error {
	l.end = copy(l.buf, l.buf[l.start:l.end])
	l.start = 0
	if l.end >= wire.MaxLine {
		return errLongLine
	}
	n, err := l.from.Read(l.buf[l.end:])
	l.end += n
	switch {
	case n > 0:
		return nil
	case errors.Is(err, io.EOF):
		return errServerClosed
	default:
		return err
	}
}

var errServerClosed = errors.New("the server closed the connection")
