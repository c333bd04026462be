package lockapi

import (
	"bufio"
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

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

const (
	// patience is how long a request goes without a usable node before it fails, as in the clients.
	patience = 5 * time.Second
	// quotaPatience is how long a request retries at its identity's limit on connections. The
	// connection of the caller's previous request may still be closing.
	quotaPatience = 100 * time.Millisecond
	// maxPause is the longest pause between two connections.
	maxPause = 100 * time.Millisecond
	// acquireTag is the tag of every acquire, because each has a client ID of its own.
	acquireTag = 1
)

var errMoved = errors.New("the active node changed")

// readers holds buffers that fit the longest reply.
var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, wire.MaxLine) }}

// session is the client of the lock protocol for one HTTP request. It has one connection at a time.
type session struct {
	dial        func(context.Context, replication.Caller) (net.Conn, error)
	caller      replication.Caller
	clientID    string
	accessToken string

	// conn and replies are nil between connections.
	conn    net.Conn
	replies *bufio.Reader
	// greeted reports whether the node has accepted the hello on conn.
	greeted bool
	// number is the number of the latest connection, which is ahead of the clock by lead.
	number, lead uint64
	// broken has the connections that ended without an answer, and whose requests may yet arrive.
	broken []uint64
	// inDoubt reports whether a request may have taken effect without an answer.
	inDoubt bool
}

// clientID returns a random client ID, or the one that all repetitions of an acquire share.
func clientID(q *request) string {
	var id [16]byte
	if q.idempotencyKey == "" {
		_, _ = rand.Read(id[:]) // It never fails.
	} else {
		sum := sha256.Sum256([]byte(q.key + "\n" + q.idempotencyKey))
		copy(id[:], sum[:])
	}
	name, host, _ := strings.Cut(q.name, "@")
	return wire.ClientID(name, host, base64.RawURLEncoding.EncodeToString(id[:]))
}

// do sends a request until the active node answers it. The slices of the reply are valid until the
// next call. A refusal is returned as a [problem].
func (s *session) do(ctx context.Context, r wire.Request) (wire.Reply, error) {
	began := time.Now()
	wait, lastServed := r.Wait, began
	for sent, pause := began, time.Duration(0); ; sent = time.Now() {
		if wait != wire.Forever {
			r.Wait = max(0, wait-sent.Sub(began))
		}
		reply, err := s.attempt(ctx, &r, lastServed.Add(patience))
		if _, refused := errors.AsType[*problem](err); err == nil || refused {
			return reply, err
		}
		// A waiter has been served until now, unless the node only turned it away.
		if now := time.Now(); r.Wait > 0 && s.greeted && (reply.Kind == 0 || now.Sub(sent) > patience) {
			lastServed = now
		}
		s.close()
		switch unserved := time.Since(lastServed); {
		case errors.Is(err, wire.CodeTooManyConns) && unserved >= quotaPatience && !s.inDoubt:
			return reply, refusal(wire.CodeTooManyConns)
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
	lines := make([]byte, 0, 256)
	if s.conn == nil {
		if err := s.connect(ctx, giveUpAt); err != nil {
			return wire.Reply{}, err
		}
		lines = s.appendHello(lines)
	}
	conn := s.conn
	if r.Wait > 0 {
		defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
		giveUpAt = time.Now().Add(min(r.Wait, wire.MaxWait) + patience)
	}
	_ = conn.SetDeadline(giveUpAt)
	var reply wire.Reply
	_, err := conn.Write(wire.AppendRequest(lines, r))
	if err == nil {
		reply, err = s.receive(r)
	}
	if err != nil {
		s.broken, s.inDoubt = append(s.broken, s.number), true
		return wire.Reply{}, err
	}
	return reply, s.errorOf(&reply)
}

func (s *session) connect(ctx context.Context, giveUpAt time.Time) error {
	s.greeted = false
	ctx, cancel := context.WithDeadline(ctx, giveUpAt)
	defer cancel()
	conn, err := s.dial(ctx, s.caller)
	if err != nil {
		return err
	}
	s.conn, s.replies = conn, readers.Get().(*bufio.Reader)
	s.replies.Reset(conn)
	// The numbers come from the clock, so that they also grow from one repetition to the next.
	s.number = max(s.number+1, uint64(time.Now().UnixMicro())+s.lead)
	return nil
}

// appendHello appends the lines that begin a connection.
func (s *session) appendHello(lines []byte) []byte {
	lines = wire.AppendRequest(lines, &wire.Request{Op: wire.OpHello, Client: []byte(s.clientID), N: s.number, AccessToken: []byte(s.accessToken)})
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
		case err != nil:
			return reply, fmt.Errorf("reading the reply: %w", err)
		case reply.Kind == wire.KindHello:
			s.greeted = true
		case reply.Kind == wire.KindGaveUp:
			s.broken = slices.DeleteFunc(s.broken, func(number uint64) bool { return number == reply.N })
		case reply.Kind != wire.KindMoved || reply.Op != 0:
			return reply, nil
		case r.Wait > 0: // After a notice, only waiters get no reply.
			return reply, errMoved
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
		return code
	case code == wire.CodeDenied && reply.Op == wire.OpHello:
		return newProblem(http.StatusUnauthorized, code, "the access token is unknown; check the Authorization header")
	case code == wire.CodeDenied && s.accessToken == "" && s.caller.Certificate == nil:
		return newProblem(http.StatusUnauthorized, code, "the access rules do not allow this request without credentials; send Authorization: Bearer and an access token")
	}
	return refusal(reply.Code)
}

// close ends the connection, if there is one. The next request opens another.
func (s *session) close() {
	if s.conn != nil {
		_ = s.conn.Close()
		s.replies.Reset(nil)
		readers.Put(s.replies)
		s.conn, s.replies = nil, nil
	}
}
