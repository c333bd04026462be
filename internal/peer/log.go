package peer

import (
	"cmp"
	"context"
	"errors"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
)

// problem is a fault that an operator should know about. As an error, it is a failed handshake
// with a server that speaks the peer protocol. Programs match event and reason in the log, so only
// the message may change.
type problem struct{ event, reason, message string }

var (
	unreachable      = problem{"peer-unreachable", "", "cannot connect to a peer"}
	peerIsSelf       = problem{"peer-is-self", "", "a peer's address leads to this node itself; correct peers or advertise"}
	otherProtocol    = problem{"peer-other-protocol", "", "the server at a peer's address does not speak the peer protocol; check the port, and that both sides or neither use TLS"}
	badProof         = problem{"peer-unproven", "", "the server at a peer's address failed to authenticate; check the address"}
	badFrame         = problem{"peer-malformed", "", "a peer sent an invalid frame: reconnecting"}
	malformedAnswer  = problem{"handshake-failed", "", "peer handshake failed: malformed reply"}
	addressesTooLong = problem{"handshake-failed", "", "peer handshake failed: the node addresses are too long"}
	noSecret         = problem{"handshake-failed", "", "peer handshake failed: this node has no secret"}
	handshakeTimeout = problem{"link-timeout", "", "an incoming peer handshake timed out"}
	malformedHello   = problem{"link-malformed", "", "an incoming peer handshake is malformed"}
	linesSuppressed  = problem{"refusals-left-out", "", "suppressed log lines about rejected peer connections"}
)

// explanations describe each refusal in the dialler's log and in the acceptor's.
var explanations = map[refusal]struct{ dialler, acceptor string }{
	codeVersion:     {"no common protocol version", "no common protocol version"},
	codeUnknownNode: {"this node is not in its peers list", "it is not in the peers list"},
	codeNotMe:       {"it does not advertise the dialled address", "it dialled an address that this node does not advertise"},
	codeSameAddress: {"both advertise the same address, or are the same node", "it advertises this node's address"},
	codeSecret:      {"the secrets differ", "the secrets differ"},
	codeBusy:        {"too many concurrent handshakes", "too many concurrent handshakes"},
	codeLoading:     {"it is still loading its locks", "this node is still loading its locks"},
	codeTaken:       {"another node has the same address", "another node has the same address"},
}

// rejectedByPeer describes a refusal that this node received. A later release may send new codes.
func rejectedByPeer(code refusal) problem {
	reason := cmp.Or(explanations[code].dialler, string(code))
	return problem{"refused-by-peer", string(code), "a peer rejected this node: " + reason}
}

// rejectedHere describes a refusal that this node sent.
func rejectedHere(code refusal) problem {
	return problem{"link-refused", string(code), "rejected a peer: " + explanations[code].acceptor}
}

func (p problem) Error() string { return p.message }

// failure classifies a dial that ended in p.
func (p problem) failure() Failure {
	if p.reason == codeUnknownNode {
		return Unlisted
	}
	return Rejected
}

func (p problem) log(log *zap.Logger, fields ...zap.Field) {
	first := []zap.Field{zap.String("event", p.event)}
	if p.reason != "" {
		first = append(first, zap.String("reason", p.reason))
	}
	log.Warn(p.message, append(first, fields...)...)
}

// maxPeerLines bounds the log lines per minute about all listed peers together.
const maxPeerLines = 256

// limitedLog logs each problem at most once a minute for each peer or stranger.
type limitedLog struct {
	mu        sync.Mutex // guards peers
	peers     logline.Limiter
	strangers *logline.Budget
}

func newLimitedLog() limitedLog {
	strangers := logline.NewBudget()
	strangers.Allowance = 1
	strangers.Summarize = func(log *zap.Logger, s logline.Suppressed) {
		linesSuppressed.log(log, zap.String("remote", s.Addr), zap.Int("lines", s.Lines), zap.Strings("events", s.Events))
	}
	return limitedLog{peers: logline.Limiter{MaxSubjects: maxPeerLines}, strangers: strangers}
}

// due counts a line and reports whether it is the first of its kind within a minute.
func (l *limitedLog) due(addr, kind string) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.peers.Count(l.strangers.Clock(), addr+" "+kind) == 1
}

// peer logs a problem with a listed peer.
func (l *limitedLog) peer(log *zap.Logger, addr string, p problem, fields ...zap.Field) {
	if l.due(addr, p.message) {
		p.log(log, append(fields, zap.String("peer", addr))...)
	}
}

// stranger logs a problem with a connection from the host remote.
func (l *limitedLog) stranger(log *zap.Logger, remote string, p problem, fields ...zap.Field) {
	p.log(l.strangers.Logger(log), append(fields, zap.String("remote", remote))...)
}

// logRejected logs why an incoming connection did not become a link. A stranger can claim any
// address, so the line is limited by the claimed address only if that is in the peers list.
func (ls *Links) logRejected(cfg *Config, conn net.Conn, c caller, p problem) {
	remote := remoteHost(conn)
	var fields []zap.Field
	if c.self != "" {
		fields = append(fields, zap.String("claims", c.self), zap.String("dialled", c.target))
	}
	fields = append(fields, zap.String("self", cfg.Self))
	if c.listed {
		ls.log.peer(cfg.Log, c.self, p, append(fields, zap.String("remote", remote))...)
		return
	}
	ls.log.stranger(cfg.Log, remote, p, fields...)
}

// logBadFrame logs a protocol violation by an authenticated peer.
func (ls *Links) logBadFrame(l *Link, reason error) {
	ls.log.peer(ls.config.Load().Log, l.addr, badFrame, zap.Error(reason))
}

// remoteHost returns the remote address of conn without the port.
func remoteHost(conn net.Conn) string {
	addr := conn.RemoteAddr()
	if addr == nil {
		return ""
	}
	host, _, err := net.SplitHostPort(addr.String())
	if err != nil {
		return addr.String()
	}
	return host
}

// outage is a run of failed dials. The dialler's goroutine owns it.
type outage struct {
	since  time.Time
	epoch  uint64 // the slot's epoch when the outage began
	logged string // the cause that was logged last
}

// logOutage logs why a peer is unreachable, once per cause. Otherwise a misconfigured node would
// look like one whose peers are down. It skips outages shorter than Config.Timeout, such as restarts.
func (d *dialler) logOutage(cfg *Config, err error) {
	o := &d.outage
	if o.since.IsZero() || o.epoch != d.dialEpoch {
		*o = outage{since: time.Now(), epoch: d.dialEpoch}
	}
	cause := rootCause(err)
	if time.Since(o.since) < cfg.Timeout || cause == o.logged || d.ctx.Err() != nil {
		return
	}
	o.logged = cause
	if d.links.log.due(d.slot.addr, cause) {
		unreachable.log(cfg.Log, zap.Error(errors.New(cause)), zap.String("peer", d.slot.addr))
	}
}

// rootCause describes the innermost error. The outer ones name ports, which change with each dial.
func rootCause(err error) string {
	var timeout net.Error
	if errors.Is(err, context.DeadlineExceeded) || errors.As(err, &timeout) && timeout.Timeout() {
		return "timed out"
	}
	for inner := err; inner != nil; inner = errors.Unwrap(inner) {
		err = inner
	}
	return err.Error()
}
