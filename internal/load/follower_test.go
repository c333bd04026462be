package load

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// These tests use virtual time, so they can check waits. Package clustertest has real clusters.

const (
	nodeAddr = "lock1:7301"
	faultAt  = time.Second
	// slack covers the client's pause between dials.
	slack = 500 * time.Millisecond
)

// follow runs c with a Follower, and closes its client.
func (s *server) follow(t *testing.T, c Config) (Report, error) {
	t.Helper()
	dial := func(ctx context.Context, _ string) (net.Conn, error) {
		time.Sleep(s.loadDialDelay)
		return s.dial(ctx)
	}
	locks, err := client.New([]string{nodeAddr}, client.WithDialer(func(ctx context.Context, _, _ string) (net.Conn, error) {
		return s.dial(ctx)
	}))
	if err != nil {
		t.Fatal(err)
	}
	defer locks.Close(t.Context())
	f, err := Follow(t.Context(), Service{Addrs: []string{nodeAddr}, Dial: dial, Client: locks})
	if err != nil {
		t.Fatal(err)
	}
	return f.Run(t.Context(), c, nil)
}

// after changes the server's state after a delay.
func (s *server) after(delay time.Duration, change func()) {
	time.AfterFunc(delay, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		change()
	})
}

// restart takes the server down at faultAt, and brings it back with its locks after the outage.
func (s *server) restart(outage time.Duration) {
	s.after(faultAt, func() {
		s.down = true
		for _, c := range s.conns {
			c.Close()
		}
	})
	s.after(faultAt+outage, func() { s.down, s.generation = false, s.generation+1 })
}

func onlyInterruption(t *testing.T, r Report) Interruption {
	t.Helper()
	if len(r.Interruptions) != 1 {
		t.Fatalf("got the interruptions %+v, want one", r.Interruptions)
	}
	return r.Interruptions[0]
}

func TestFollowerAddsNoRequestsToSteadyLoad(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		r, err := s.follow(t, config(s, "3x4"))
		if err != nil || len(r.Interruptions) > 0 || r.Unreleased != nil || r.Pairs != int64(s.granted)-1 {
			t.Errorf("got %+v, %v, want all %d grants but the held lock as pairs", r, err, s.granted)
		}
		checkTimes(t, &r.Result)
		s.checkAllReleased(t)
	})
}

func TestFollowerMeasuresOutage(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		workload    string
		outage      time.Duration
		failedCalls int
		fate        Fate
	}{
		"pairs":                    {"3x4", time.Second, 0, Kept},
		"contended keys":           {"contended3x2", time.Second, 0, Kept},
		"longer than a call lasts": {"1x1", 7 * time.Second, 1, Kept},
		"longer than the lease":    {"1x1", 33 * time.Second, 6, Lost},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				s.restart(test.outage)
				c := config(s, test.workload)
				c.Duration += test.outage
				var last Progress
				c.Progress = func(p Progress) { last = p }
				r, err := s.follow(t, c)
				if err != nil || r.Unreleased != nil || (r.Elapsed-c.Duration).Abs() > slack || last.Rate <= 0 || last.Pairs > r.Pairs {
					t.Errorf("got %+v, %v after %+v, want a complete run", r, err, last)
				}
				i := onlyInterruption(t, r)
				if i.Wait < test.outage || i.Wait > test.outage+slack || (i.Offset-faultAt).Abs() > 10*serverDelay {
					t.Errorf("got a wait of %s at %s, want %s at %s", i.Wait, i.Offset, test.outage, faultAt)
				}
				if i.From != nodeAddr || i.To != nodeAddr || i.Cause != Disconnected || i.FailedCalls != test.failedCalls || i.HeldLock != test.fate {
					t.Errorf("got %+v, want %+v", i, test)
				}
				s.checkAllReleased(t)
			})
		})
	}
}

func TestFollowerDoesNotCountConnectingAsWaiting(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.loadDialDelay = 2 * faultAt / 9
		s.restart(time.Second)
		r, err := s.follow(t, config(s, "9x1"))
		if i := onlyInterruption(t, r); err != nil || i.Wait < time.Second || i.Wait > time.Second+slack || i.Cause != Disconnected {
			t.Errorf("got %+v, %v, want a disconnection for a second", i, err)
		}
	})
}

func TestOnlyLongPausesExplainTimeoutsAtTheServer(t *testing.T) {
	t.Parallel()
	ours, _ := connectPipe(t)
	for _, err := range []error{errMalformed, wire.CodeNotHeld, wire.CodeTaken} {
		s := segment{run: newRun(Config{})}
		s.conns = []*Conn{{conn: ours, failure: err}}
		if short, long := s.unexpected(time.Millisecond), s.unexpected(DefaultLease); !errors.Is(short, err) || long != nil {
			t.Errorf("%v: got %v after a short pause and %v after a long one, want only the first", err, short, long)
		}
	}
}

func TestFollowerDetectsForgottenLocksAndTokens(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.restart(time.Second)
		s.after(faultAt+slack, func() { s.holders, s.granted = map[string]uint64{}, 10 })
		r, err := s.follow(t, config(s, "3x4"))
		if i := onlyInterruption(t, r); i.HeldLock != GrantedTwice || err == nil || !strings.Contains(err.Error(), "went backwards") {
			t.Errorf("got %+v, %v, want a double grant and an error about tokens", i, err)
		}
	})
}

func TestFollowerGivesUpAfterDuration(t *testing.T) {
	t.Parallel()
	for cause, fail := range map[Cause]func(*server){
		Disconnected: func(s *server) { s.restart(time.Hour) },
		Silent: func(s *server) {
			s.after(faultAt, func() { s.script = func(int, int, string) string { return ignore } })
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t)
			fail(s)
			r, err := s.follow(t, config(s, "3x4"))
			i := onlyInterruption(t, r)
			if !errors.Is(err, client.ErrUnavailable) || r.Pairs == 0 || r.Unreleased == nil || r.Elapsed > 30*time.Second ||
				i.To != "" || i.Cause != cause || i.HeldLock != Unknown || i.Wait < runLength-faultAt {
				t.Errorf("%s: got %+v, %v, want an interruption without an end", cause, r, err)
			}
		})
	}
}

func TestFollowerReportsLocksThatItCannotRelease(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.restart(time.Second)
		s.script = func(_, _ int, line string) string {
			if tag, ok := strings.CutPrefix(strings.Fields(line)[0], "Q"); ok {
				return "E" + tag + " Q denied " + keyOf(line)
			}
			return ""
		}
		if r, err := s.follow(t, config(s, "3x4")); err != nil || !errors.Is(r.Unreleased, wire.CodeDenied) {
			t.Errorf("got %+v, %v, want a complete run with a denied sweep", r, err)
		}
	})
}

func TestFollowerFailsIfNoInterruptionExplainsAnError(t *testing.T) {
	t.Parallel()
	for _, reply := range []string{
		"E A too-many-keys <key>", "E A not-ready <key>", "A 1 <key>", "M lock2:7301 7\nA 1 <key>", "T <key>",
		"E malformed expected a lease", hangUp,
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newServer(t)
			s.script = func(_, n int, line string) string {
				if n == 100 && isLoad(line) {
					return strings.ReplaceAll(reply, "<key>", keyOf(line))
				}
				return ""
			}
			if r, err := s.follow(t, config(s, "1x1")); err == nil || len(r.Interruptions) > 0 || r.Pairs != 50 {
				t.Errorf("after %q: got %+v, %v, want an error after 50 pairs", reply, r, err)
			}
		})
	}
}

func TestFollowerReplacesAgedConnections(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s := newServer(t)
		s.script = func(conn, n int, _ string) string {
			if n == 1000 {
				s.conns[conn].out <- "M - 1"
			}
			return ""
		}
		if r, err := s.follow(t, config(s, "3x4")); err != nil || len(r.Interruptions) > 0 || r.Elapsed < runLength {
			t.Errorf("got %+v, %v, want a complete run without interruptions", r, err)
		}
		s.checkAllReleased(t)
	})
}
