package lockapi

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
)

const retry = "Idempotency-Key: 1"

func TestRepeatedAcquireGetsTheSameToken(t *testing.T) {
	run(t, nil, func(s *server) {
		token := s.want(200, "POST /k?name=job", retry).Token
		s.handler = s.newHandler()
		again := newRequest(s.Context(), `POST / {"key":"k","name":"job"}`, `Idempotency-Key: "1"`)
		again.RemoteAddr = "192.0.2.9:9"
		if a := s.serve(again); a.Token != token {
			s.Errorf("got %s through another handler, want the token %s", a.Body, token)
		}
		s.want(409, "POST /k?name=job", "Idempotency-Key: 2")
		s.want(409, "POST /k?name=job")
		s.wantProblem(400, "bad-limit", "POST /k?name=job&shared", retry)
		s.want(204, "DELETE /k?token="+token, retry)
		if s.want(200, "POST /k?name=job", retry).Token == token {
			s.Error("got the token of a released lock")
		}
	})
}

func TestAcquiresOnOneConnectionAreDistinct(t *testing.T) {
	run(t, nil, func(s *server) {
		connections := 0
		s.intercept(func(n int, conn net.Conn) net.Conn { connections = n; return conn })
		s.want(200, "POST /k")
		s.want(409, "POST /k")
		if connections != 1 {
			s.Errorf("got %d connections, want 1", connections)
		}
		_, hangUp := s.start("POST /k?wait=1m")
		hangUp()
		s.wantState(1, 0)
	})
}

func TestRepeatedAcquireKeepsItsPlace(t *testing.T) {
	for _, overlap := range []bool{false, true} {
		t.Run(fmt.Sprint("overlap=", overlap), func(t *testing.T) {
			run(t, nil, func(s *server) {
				token := s.want(200, "POST /k?lease=1h").Token
				_, hangUp := s.start("POST /k?wait=1m", retry)
				s.start("POST /k?wait=1m")
				if !overlap {
					hangUp()
					time.Sleep(4 * time.Second)
				}
				time.Sleep(time.Millisecond)
				again, _ := s.start("POST /k?wait=1m", retry)
				hangUp()
				time.Sleep(10 * time.Second)
				s.wantState(1, 2)
				s.want(204, "DELETE /k?token="+token)
				s.wantState(1, 1)
				if len(again) == 0 || (<-again).Code != 200 {
					s.Error("a later waiter was granted the key")
				}
			})
		})
	}
}

func TestSimultaneousRepetitionsShareOneToken(t *testing.T) {
	run(t, nil, func(s *server) {
		var requests sync.WaitGroup
		token := s.want(200, "POST /k", retry).Token
		for range 50 {
			requests.Go(func() {
				if a := s.want(200, "POST /k", retry); a.Token != token {
					s.Errorf("got %s, want the token %s", a.Body, token)
				}
			})
		}
		requests.Wait()
	})
}

func TestRepetitionFollowsANodeWhoseClockIsAhead(t *testing.T) {
	run(t, nil, func(s *server) {
		id, port := clientID(&request{key: "k", idempotencyKey: "1"}), s.port()
		port.Call(fmt.Sprintf("H %s %d", id, time.Now().AddDate(1, 0, 0).UnixMicro()))
		token := strings.Fields(port.Call("A#1 30 try k"))[1]
		if a := s.want(200, "POST /k", retry); a.Token != token {
			s.Errorf("got %s, want the token %s", a.Body, token)
		}
	})
}

func TestWaiterEndsWithItsRequest(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /k")
		_, hangUp := s.start("POST /k?wait=1m")
		s.wantState(1, 1)
		hangUp()
		s.wantState(1, 0)
	})
}

// brokenWriter is the response to a caller whose connection has been reset.
type brokenWriter struct{ *httptest.ResponseRecorder }

func (brokenWriter) FlushError() error { return io.ErrClosedPipe }

func TestUndeliveredGrantIsCancelledUnlessItsCallerMayUseIt(t *testing.T) {
	run(t, nil, func(s *server) {
		left, cancel := context.WithCancel(s.Context())
		cancel()
		if a := s.serve(newRequest(left, "POST /k")); a.Code != statusCallerLeft {
			s.Errorf("got %d %s for a caller that has left", a.Code, a.Body)
		}
		s.wantState(0, 0)
		s.handler.ServeHTTP(brokenWriter{httptest.NewRecorder()}, newRequest(s.Context(), "POST /k"))
		s.wantState(0, 0)

		s.handler.ServeHTTP(brokenWriter{httptest.NewRecorder()}, newRequest(s.Context(), "POST /k?shared", retry))
		s.wantState(1, 0)
		stream := newRequest(s.Context(), "POST /k?shared")
		stream.ProtoMajor = 2
		s.handler.ServeHTTP(brokenWriter{httptest.NewRecorder()}, stream)
		s.wantState(2, 0)
	})
}

// deafConn lets the node act on the requests, and then reads replies from elsewhere.
type deafConn struct {
	net.Conn
	replies io.Reader
}

func (c deafConn) Read(data []byte) (int, error) {
	time.Sleep(time.Millisecond)
	return c.replies.Read(data)
}

// loseReplies gives the next connections, up to a number, these replies in place of the node's.
func (s *server) loseReplies(connections int, replies string) {
	s.intercept(func(n int, conn net.Conn) net.Conn {
		if n > connections {
			return conn
		}
		return deafConn{conn, strings.NewReader(replies)}
	})
}

func TestRequestIsResentAfterALostReply(t *testing.T) {
	run(t, nil, func(s *server) {
		s.loseReplies(3, "")
		token := s.want(200, "POST /k").Token
		s.loseReplies(3, "")
		s.want(200, "PATCH /k?lease=1m&token="+token)
		s.loseReplies(3, "")
		s.want(204, "DELETE /k?token="+token)
		s.wantProblem(409, "not-held", "DELETE /k?token="+token)
	})
}

func TestWaiterIsResentWithTheRestOfItsWait(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /k?lease=1h")
		for _, replies := range []string{"M other:1 7\n", "M - 7\n", "M#1 other:1 A k\n", "E#1 A not-ready k\n", "garbage\n"} {
			s.loseReplies(10, "H lock/1 active - 1\n"+replies)
			began := time.Now()
			s.want(409, "POST /k?wait=1m")
			if took := time.Since(began).Round(100 * time.Millisecond); took != time.Minute {
				s.Errorf("%q: the request took %v, want a minute", replies, took)
			}
		}
	})
}

func TestWaiterKeepsItsPlaceThroughBrokenConnections(t *testing.T) {
	run(t, nil, func(s *server) {
		token := s.port().Acquire("3600", "k")
		conns := make(chan net.Conn, 10)
		s.intercept(func(_ int, conn net.Conn) net.Conn { conns <- conn; return conn })
		first, _ := s.start("POST /k?wait=1h")
		s.handler = s.newHandler()
		s.start("POST /k?wait=1h")
		for range 3 {
			_ = (<-conns).Close()
			time.Sleep(time.Minute)
		}
		s.want(204, "DELETE /k?token="+token)
		if synctest.Wait(); len(first) == 0 || (<-first).Code != 200 {
			s.Error("the first waiter lost its place")
		}
	})
}

func TestRequestFailsAfterFiveSecondsWithoutANode(t *testing.T) {
	run(t, nil, func(s *server) {
		for name, dial := range map[string]func() (net.Conn, error){
			"unreachable": func() (net.Conn, error) { return nil, errors.New("connection refused") },
			"not ready": func() (net.Conn, error) {
				_, conn := net.Pipe()
				return mutedConn{deafConn{conn, strings.NewReader("H lock/1 standby ? 1\nE A not-ready k\n")}}, nil
			},
			"silent": func() (net.Conn, error) { _, conn := net.Pipe(); return mutedConn{conn}, nil },
		} {
			s.handler = s.newHandler()
			s.handler.Dial = func(context.Context, replication.Caller) (net.Conn, error) { return dial() }
			for _, line := range []string{"POST /k", "POST /k?wait=1ms", "PATCH /k?token=1&lease=1", "DELETE /k?token=1", "GET /k"} {
				began := time.Now()
				a := s.wantProblem(503, "not-ready", line)
				if took := time.Since(began); took.Round(time.Second) != patience || a.Header().Get("Retry-After") != "1" {
					s.Errorf("%s, %s: got %v after %v, want Retry-After after %v", name, line, a.Header(), took, patience)
				}
			}
			time.Sleep(2 * patience) // The cancellations end.
		}
	})
}

// mutedConn discards the requests.
type mutedConn struct{ net.Conn }

func (mutedConn) Write(data []byte) (int, error) { return len(data), nil }

func TestAcquireWithAnUnknownOutcomeIsCancelled(t *testing.T) {
	run(t, nil, func(s *server) {
		recovery := time.Now().Add(patience + time.Second)
		s.intercept(func(_ int, conn net.Conn) net.Conn {
			if time.Now().Before(recovery) {
				return deafConn{conn, strings.NewReader("")}
			}
			return conn
		})
		s.wantProblem(503, "not-ready", "POST /k?lease=1h")
		time.Sleep(patience)
		s.port().Expect("Q k", "Q 0 0 0 k")
	})
}
