package lockapi

import (
	"bufio"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/caddylock/caddylock/internal/doubtwait"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

const (
	// patience is how long a request goes without a usable node before it fails, as in the clients.
	patience = 5 * time.Second
	// quotaPatience is how long a request retries at its identity's limit on connections. In that
	// time every node closes its idle sessions.
	quotaPatience = 3 * sweepInterval
	// maxPause is the longest pause between two connections.
	maxPause = 100 * time.Millisecond
	// defaultName is the name of a caller that gives none.
	defaultName = "http-caller"
)

var (
	errMoved   = errors.New("the active node changed")
	errOverdue = errors.New("the reply is overdue")
)

// readers holds buffers that fit the longest reply.
var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, wire.MaxLine) }}

// session is the client of the lock protocol for one HTTP request at a time.
type session struct {
	handler  *Handler
	from     sender
	caller   replication.Caller
	clientID string
	// tag identifies the latest acquire.
	tag uint64

	// conn and replies are nil between connections.
	conn    net.Conn
	replies *bufio.Reader
	// timeout closes conn if a reply is overdue. A deadline would cost a new timer for each read.
	timeout *time.Timer
	// greeted reports whether the node has accepted the hello on conn.
	greeted bool
	// able reports whether the node has answered the question about abilities on conn.
	able bool
	// ending reports whether conn is about to close.
	ending bool
	// lines is the buffer for requests.
	lines []byte
	// number is the number of the latest connection, which is ahead of the clock by lead.
	number, lead uint64
	// broken has the connections that ended without an answer, and whose requests may yet arrive.
	broken []uint64
	// unanswered reports whether a request may have taken effect without an answer.
	unanswered bool
	// interrupted reports whether any attempt has failed.
	interrupted bool
}

// sessionFor returns the session for a request. An acquire with an Idempotency-Key gets a new one,
// so that its repetitions have the same client ID and tag.
func (h *Handler) sessionFor(r *http.Request, q *request) *session {
	caller := h.Caller(r)
	from := sender{caller.Addr, r.TLS, q.accessToken, q.name}
	if q.idempotencyKey == "" {
		if s := h.pool.take(from); s != nil {
			return s
		}
	}
	return &session{handler: h, from: from, caller: caller, clientID: clientID(q)}
}

// clientID returns a random client ID, or the one that all repetitions of an acquire share. Callers
// that have one name or one session know nothing of each other, so the ID says so.
func clientID(q *request) string {
	var id [16]byte
	if q.idempotencyKey == "" {
		_, _ = rand.Read(id[:]) // It never fails.
	} else {
		sum := sha256.Sum256([]byte(q.key + "\n" + q.idempotencyKey))
		copy(id[:], sum[:])
	}
	random := wire.WithIndependence(base64.RawURLEncoding.EncodeToString(id[:]))
	if q.idempotencyKey == "" { // Otherwise the nodes of all releases must derive the same ID.
		random = wire.WithDetaching(random)
	}
	name, host, _ := strings.Cut(q.name, "@")
	return wire.ClientID(cmp.Or(name, defaultName), host, random)
}

// do sends a request until the active node answers it. The slices of the reply are valid until the
// next call. A refusal is returned as a [problem].
func (s *session) do(ctx context.Context, r wire.Request) (wire.Reply, error) {
	began := time.Now()
	wait, lastServed := r.Wait, began
	var doubt wire.Doubt
	var awaited doubtwait.Patience
	for sent, pause := began, time.Duration(0); ; sent = time.Now() {
		if wait != wire.Forever {
			r.Wait = max(0, wait-sent.Sub(began))
		}
		reply, err := s.attempt(ctx, &r, lastServed.Add(patience))
		if err == nil && reply.Kind == wire.KindOffered {
			lastServed = time.Now()
			continue
		}
		if _, refused := errors.AsType[*problem](err); err == nil || refused {
			return reply, err
		}

		s.interrupted = true
		if !errors.Is(err, errOverdue) { // A node in doubt buffers the last attempt beyond the patience.
			doubt, _ = errors.AsType[wire.Doubt](err)
		}
		// A waiter has been served until now, unless the node only turned it away.
		if now := time.Now(); r.Wait > 0 && s.greeted && (reply.Kind == 0 || now.Sub(sent) > patience) {
			lastServed = now
		}
		if named, ok := errors.AsType[wire.Doubt](err); ok {
			awaited.Consider(named, wait-time.Since(began))
		}
		if awaited.End.After(lastServed) {
			lastServed = awaited.End
		}
		s.close()
		if errors.Is(err, wire.CodeTooManyConns) || errors.Is(err, wire.CodeNotReady) {
			s.handler.pool.pause()
		}
		switch unserved := time.Since(lastServed); {
		case errors.Is(err, wire.CodeTooManyConns) && unserved >= quotaPatience && !s.unanswered:
			return reply, refusal(wire.CodeTooManyConns)
		case unserved >= patience && doubt > 0:
			return reply, newProblem(http.StatusServiceUnavailable, wire.CodeNotReady, "%v", doubt)
		case ctx.Err() != nil, unserved >= patience, errors.Is(err, replication.ErrStopped):
			return reply, err
		case errors.Is(err, wire.CodeClientInUse):
			// A repetition came through a node whose clock is ahead. Small steps keep the numbers from
			// running out if the two nodes take turns.
			s.lead += s.lead/4 + 1000
		default:
			pause = min(2*pause+time.Millisecond, maxPause)
			time.Sleep(pause)
		}
	}
}

// attempt sends a request once, and connects if necessary. An error that is not a [problem] means
// that the request should be sent again, on a new connection.
func (s *session) attempt(ctx context.Context, r *wire.Request, giveUpAt time.Time) (wire.Reply, error) {
	lines := s.lines[:0]
	if s.conn == nil {
		if err := s.connect(ctx, giveUpAt); err != nil {
			return wire.Reply{}, err
		}
		lines = s.appendHello(lines)
	}
	conn := s.conn
	if r.Wait > 0 {
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		s.timeout.Reset(min(r.Wait, wire.MaxWait) + patience)
	} else {
		s.timeout.Reset(time.Until(giveUpAt))
	}
	var reply wire.Reply
	s.lines = wire.AppendRequest(lines, r)
	_, err := conn.Write(s.lines)
	if err == nil {
		reply, err = s.receive(r)
	}
	if err != nil {
		s.broken, s.unanswered = append(s.broken, s.number), true
		return wire.Reply{}, err
	}
	return reply, s.errorOf(&reply)
}

func (s *session) connect(ctx context.Context, giveUpAt time.Time) error {
	s.greeted, s.able, s.ending = false, false, false
	ctx, cancel := context.WithDeadline(ctx, giveUpAt)
	defer cancel()
	conn, err := s.handler.Dial(ctx, s.caller)
	if err != nil {
		return err
	}
	s.conn, s.replies = conn, readers.Get().(*bufio.Reader)
	s.replies.Reset(conn)
	s.timeout = time.AfterFunc(patience, func() { _ = conn.Close() })
	// The numbers come from the clock, so that they also grow from one repetition to the next.
	s.number = max(s.number+1, uint64(time.Now().UnixMicro())+s.lead)
	return nil
}

// appendHello appends the lines that begin a connection.
func (s *session) appendHello(lines []byte) []byte {
	lines = wire.AppendRequest(lines, &wire.Request{Op: wire.OpHello, Client: []byte(s.clientID), N: s.number, AccessToken: []byte(s.from.accessToken)})
	lines = wire.AppendRequest(lines, &wire.Request{Op: wire.OpCan, Key: []byte(wire.ClientAbilities)})
	for _, number := range s.broken {
		lines = wire.AppendRequest(lines, &wire.Request{Op: wire.OpGiveUp, N: number})
	}
	return lines
}

// receive returns the reply to a request, or the refusal of the hello before it.
func (s *session) receive(r *wire.Request) (reply wire.Reply, err error) {
	for {
		line, err := s.replies.ReadSlice('\n')
		if err == nil {
			err = wire.ParseReply(line[:len(line)-1], &reply)
		}
		switch {
		case errors.Is(err, net.ErrClosed):
			return reply, errOverdue
		case err != nil:
			return reply, fmt.Errorf("reading the reply: %w", err)
		case reply.Kind == wire.KindHello:
			s.greeted = true
		case !s.able && reply.AnswersCan():
			if reply.CheckAbilities() != nil {
				return reply, newProblem(http.StatusServiceUnavailable, wire.CodeNotReady, "a node is too old for this request; upgrade caddylock on every node")
			}
			s.able = true
		case reply.Kind == wire.KindGaveUp:
			s.broken = slices.DeleteFunc(s.broken, func(number uint64) bool { return number == reply.N })
		case reply.Kind != wire.KindMoved || reply.Op != 0:
			return reply, nil
		case r.Wait > 0: // After a notice, only waiters get no reply.
			return reply, errMoved
		default:
			s.ending = true
		}
	}
}

// errorOf returns nil if a reply is the node's decision.
func (s *session) errorOf(reply *wire.Reply) error {
	switch code := reply.Code; {
	case reply.Kind == wire.KindMoved:
		return errMoved
	case reply.Kind != wire.KindError:
		return nil
	case reply.Op == 0:
		return wire.Malformed(reply.Text)
	case code == wire.CodeNotReady, code == wire.CodeClientInUse, code == wire.CodeTooManyConns:
		return reply.Details.Explain(code)
	case code == wire.CodeDenied && reply.Op == wire.OpHello:
		return newProblem(http.StatusUnauthorized, code, "the access token is unknown; check the Authorization header")
	case code == wire.CodeDenied && s.from.accessToken == "" && s.caller.Certificate == nil:
		return newProblem(http.StatusUnauthorized, code, "the access rules do not allow this request without credentials; send Authorization: Bearer and an access token")
	}
	return refusal(reply.Code)
}

// finish ends a request. It keeps a sound connection if the sender can use it again.
func (s *session) finish(r *http.Request, q *request) {
	sound := s.conn != nil && s.greeted && !s.ending && !s.unanswered && r.Context().Err() == nil
	if !sound || r.Close || q.crowdedOut || q.idempotencyKey != "" || !s.handler.pool.keep(s.from, s) {
		s.close()
	}
}

// cancel ends the latest acquire, whether it waits or holds the key, and closes the session. If no
// node answers, the lease ends the lock.
func (s *session) cancel(q *request) {
	s.close()
	s.unanswered = true
	_, _ = s.do(context.Background(), q.addressed(wire.Request{Op: wire.OpCancel, Target: s.tag}))
	s.close()
}

// close ends the connection, if there is one. The next request opens another.
func (s *session) close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.timeout.Stop()
		s.replies.Reset(nil)
		readers.Put(s.replies)
		s.conn, s.replies = nil, nil
	}
}
