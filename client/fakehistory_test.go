package client_test

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// history records all traffic, and fails the test if a client breaks a protocol rule that a server
// cannot enforce. It is guarded by cluster.mu.
type history struct {
	tb       testing.TB
	lines    []string
	requests []request
	hellos   map[connID]int
	tags     map[tagID]*tagUse
	// maxSilence is how long a client may leave a connection silent.
	maxSilence time.Duration
	// allowForeignTokens lets clients release tokens that were not granted to them.
	allowForeignTokens bool
}

// request is a request that a node received.
type request struct {
	at      time.Time
	session *session
	line    string
	wire.Request
}

type connID struct {
	client string
	number uint64
}

type tagID struct {
	client string
	tag    uint64
}

// tagUse records the request that a tag was used for, and its connections.
type tagUse struct {
	op       wire.Op
	key      string
	sessions []*session
	// answers holds the last reply on each connection.
	answers map[*session]wire.Kind
}

// settled reports whether the attempt on a session can no longer interfere with a later request on
// another. Any reply makes a cancel safe. A resend is safe only if the attempt was not executed.
func (u *tagUse) settled(on *session, later wire.Op) bool {
	kind, answered := u.answers[on]
	return answered && (later == wire.OpCancel || kind == wire.KindMoved || kind == wire.KindError)
}

func newHistory(tb testing.TB) *history {
	return &history{
		tb: tb, hellos: make(map[connID]int), tags: make(map[tagID]*tagUse),
		maxSilence: 10 * time.Second,
	}
}

// keptLines limits the recorded lines, and printedLines the output of a failed test.
const (
	keptLines    = 100_000
	printedLines = 300
)

func (h *history) record(s *session, direction, line string) {
	h.lines = append(h.lines, fmt.Sprintf("%s [%s] %s %s", time.Now().Format("04:05.000"), s, direction, line))
	if len(h.lines) > 2*keptLines {
		h.lines = append([]string(nil), h.lines[keptLines:]...)
	}
}

func (h *history) violation(s *session, format string, args ...any) {
	h.tb.Helper()
	h.tb.Errorf("protocol: "+format+" ["+s.String()+"]", args...)
}

// checkRequest records a request and checks it against the rules.
func (h *history) checkRequest(s *session, line string, r *wire.Request, err error) {
	h.record(s, ">", line)
	h.checkSilence(s)
	if err != nil {
		h.violation(s, "cannot parse %q: %v", line, err)
		return
	}
	kept := *r
	kept.Key, kept.Client = append([]byte(nil), r.Key...), append([]byte(nil), r.Client...)
	h.requests = append(h.requests, request{time.Now(), s, line, kept})
	h.checkBusyLoop()
	switch r.Op {
	case wire.OpHello:
		h.checkHello(s, r)
	case wire.OpCancel:
		h.checkCancel(s, r)
	case wire.OpRelease:
		h.checkRelease(s, r)
	}
	if r.Tag != 0 {
		h.checkTag(s, r)
	} else if r.Op != wire.OpHello && r.Op != wire.OpGiveUp && r.Op != wire.OpPing {
		h.violation(s, "%q has no tag", line)
	}
}

// busyLoopRequests is how many requests in one instant of virtual time indicate a busy loop.
const busyLoopRequests = 20_000

// checkBusyLoop panics if a client sends requests without ever pausing. Virtual time would stand
// still, and the test would hang without output.
func (h *history) checkBusyLoop() {
	if n := len(h.requests); n >= busyLoopRequests && h.requests[n-busyLoopRequests].at.Equal(h.requests[n-1].at) {
		for _, line := range h.lines[max(0, len(h.lines)-50):] {
			fmt.Fprintln(os.Stderr, line)
		}
		panic(h.tb.Name() + ": a client sends requests in a busy loop")
	}
}

func (h *history) checkSilence(s *session) {
	quiet := time.Since(s.lastRequest)
	if quiet > h.maxSilence {
		h.violation(s, "the client was silent for %s", quiet)
	}
}

// checkHello checks that a connection number is never reused.
func (h *history) checkHello(s *session, r *wire.Request) {
	id := connID{string(r.Client), r.N}
	if other, used := h.hellos[id]; used {
		h.violation(s, "number %d was used before, on link %d", r.N, other)
	}
	h.hellos[id] = s.link.index
}

// checkTag checks that a tag is reused only to resend an acquire.
func (h *history) checkTag(s *session, r *wire.Request) {
	id := tagID{s.client, r.Tag}
	use := h.tags[id]
	if use == nil {
		h.tags[id] = &tagUse{r.Op, string(r.Key), []*session{s}, make(map[*session]wire.Kind)}
		return
	}
	if use.op != r.Op || r.Op != wire.OpAcquire || use.key != string(r.Key) {
		h.violation(s, "tag %d of %c %q is used again for %c %q", r.Tag, use.op, use.key, r.Op, r.Key)
	}
	h.checkGivenUp(s, use, r)
	use.sessions = append(use.sessions, s)
	delete(use.answers, s)
}

// checkCancel checks that a cancel targets an acquire of the same key.
func (h *history) checkCancel(s *session, r *wire.Request) {
	use := h.tags[tagID{s.client, r.Target}]
	switch {
	case use == nil:
		// The acquire was lost in transit.
	case use.op != wire.OpAcquire || use.key != string(r.Key):
		h.violation(s, "C names tag %d, which is %c %q", r.Target, use.op, use.key)
	default:
		h.checkGivenUp(s, use, r)
	}
}

// checkGivenUp checks that the client sent X for each closed connection with an unsettled attempt.
func (h *history) checkGivenUp(s *session, use *tagUse, r *wire.Request) {
	for _, other := range use.sessions {
		switch {
		case other == s || use.settled(other, r.Op) || s.gaveUp[other.number]:
		case other.gaveUp[s.number]:
			// This request is the older one and was only read late.
		case !other.link.client.isClosed():
		case r.Op == wire.OpCancel && !other.link.client.closedBefore(s.link.up.lastWritten()):
			// The other connection was still open when the client wrote the cancel.
		default:
			h.violation(s, "%c %q without X %d before", r.Op, r.Key, other.number)
		}
	}
}

func (h *history) checkRelease(s *session, r *wire.Request) {
	if h.allowForeignTokens {
		return
	}
	for _, t := range s.node.cluster.tables() {
		if owner, granted := t.grants[r.Token]; granted && owner == s.client {
			return
		}
	}
	h.violation(s, "R %d %q of a token that the client was never granted", r.Token, r.Key)
}

func (h *history) answered(s *session, r *wire.Reply) {
	if use := h.tags[tagID{s.client, r.Tag}]; use != nil && r.Tag != 0 {
		use.answers[s] = r.Kind
	}
}

func (h *history) ended(s *session) {
	h.record(s, "-", "ended")
}

// print shows the last lines of a failed test.
func (h *history) print() {
	for _, line := range h.lines[max(0, len(h.lines)-printedLines):] {
		h.tb.Log(line)
	}
}

// printKey logs the last lines that concern a key.
func (h *history) printKey(key string) {
	var lines []string
	for _, line := range h.lines {
		if strings.HasSuffix(line, " "+key) {
			lines = append(lines, line)
		}
	}
	for _, line := range lines[max(0, len(lines)-printedLines/5):] {
		h.tb.Log(line)
	}
}

// requests returns the received requests with the given op, in order. Op 0 matches all.
func (c *cluster) requests(op wire.Op) (found []request) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, a := range c.history.requests {
		if op == 0 || a.Op == op {
			found = append(found, a)
		}
	}
	return found
}

// linkOf returns the connection on which a request arrived.
func linkOf(a request) *fakeLink { return a.session.link }

// countByNode counts the requests with a key at each node, except cancels.
func countByNode(requests []request) map[string]int {
	used := make(map[string]int)
	for _, a := range requests {
		if len(a.Key) > 0 && a.Op != wire.OpCancel {
			used[a.session.node.addr]++
		}
	}
	return used
}

// countByLink counts the requests with a key on each connection.
func countByLink(requests []request) map[int]int {
	used := make(map[int]int)
	for _, a := range requests {
		if len(a.Key) > 0 {
			used[a.session.link.index]++
		}
	}
	return used
}
