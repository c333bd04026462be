package election_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/client/locktest"
)

func inBubble(t *testing.T, test func(*testing.T, *locktest.Server)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) { test(t, locktest.New(t, locktest.WithSystemClock())) })
}

func want(t *testing.T, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got error %v, want %v", err, want)
	}
}

func newElection(t *testing.T, locks *client.Client, opts ...election.Option) *election.Election {
	t.Helper()
	e, err := election.New(locks, "k", opts...)
	want(t, err, nil)
	return e
}

func campaign(t *testing.T, e *election.Election) *election.Term {
	t.Helper()
	term, err := e.Campaign(t.Context())
	want(t, err, nil)
	return term
}

func TestCandidatesLeadInOrderOfArrival(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		names, terms := []string{"red", "green", "blue"}, make(chan *election.Term)
		for _, name := range names {
			go func() { terms <- campaign(t, newElection(t, server.NewClient(client.WithName(name)))) }()
			synctest.Wait()
		}
		observer := newElection(t, server.NewClient())
		for _, name := range names {
			term := <-terms
			time.Sleep(time.Minute)
			leader, err := observer.Leader(t.Context())
			if !strings.HasPrefix(leader.Name, name) || leader.Token != client.TokenFrom(term.Context()) || leader.Age != time.Minute {
				t.Errorf("got %+v (%v), want %s with the token %d for a minute", leader, err, name, term.Token())
			}
			want(t, term.Resign(t.Context()), nil)
			want(t, term.Err(), client.ErrReleased)
		}
		_, err := observer.Leader(t.Context())
		want(t, err, election.ErrNoLeader)
	})
}

func TestFakeServerNamesTheNextLeaderAsSoonAsTheLastHasResigned(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		observer := newElection(t, server.NewClient())
		term := campaign(t, observer)
		terms := make(chan *election.Term, 1)
		for range 20 {
			go func() { terms <- campaign(t, newElection(t, server.NewClient())) }()
			server.AwaitWaiters("k", 1)

			want(t, term.Resign(t.Context()), nil)
			_, err := observer.Leader(t.Context())
			term = <-terms
			want(t, err, nil)
		}
	})
}

func TestDisconnectedLeaderIsReplacedAfterItsLease(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		locks, began := server.NewClient(), time.Now()
		old := campaign(t, newElection(t, locks, election.WithLease(3*time.Second)))
		server.Disconnect(locks)
		campaign(t, newElection(t, server.NewClient()))
		<-old.Done()
		want(t, old.Err(), client.ErrLost)
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("replaced after %s, want 3s", took)
		}
	})
}

func TestDisconnectedLeaderIsToldItsMarginBeforeItsLeaseEnds(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		for after, opt := range map[time.Duration]election.Option{
			6 * time.Second:  election.WithLease(8 * time.Second),
			28 * time.Second: election.WithMargin(2 * time.Second),
			30 * time.Second: election.WithMargin(0),
		} {
			locks, began := server.NewClient(), time.Now()
			term := campaign(t, newElection(t, locks, opt))
			server.Disconnect(locks)

			<-term.Done()
			if took := time.Since(began); took != after {
				t.Errorf("told after %s, want %s", took, after)
			}
			server.Advance(time.Minute)
		}
	})
}

func TestRunCampaignsAgainAfterLossAndOutage(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		var reported []error
		e := newElection(t, server.NewClient(), election.WithInterval(20*time.Second),
			election.WithErrorHandler(func(err error) { reported = append(reported, err) }))
		interrupted := errors.New("interrupted")
		want(t, e.Run(t.Context(), func(ctx context.Context) error {
			if reported != nil {
				return nil
			}
			server.Disconnect()
			time.AfterFunc(time.Minute, func() { server.Reconnect() })
			<-ctx.Done()
			return interrupted
		}), nil)
		if !slices.EqualFunc(reported, []error{interrupted, client.ErrUnavailable}, errors.Is) {
			t.Errorf("got %v, want the loss after 22.5s, and a failed attempt after 42.5s", reported)
		}
	})
}

func TestRunResignsAndReturnsAnyResultOfLead(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		e := newElection(t, server.NewClient())
		for _, result := range []error{nil, client.ErrLost, client.ErrUnavailable} {
			calls := 0
			want(t, e.Run(t.Context(), func(context.Context) error {
				if calls++; calls > 1 {
					t.Fatalf("Run campaigned again after the result %v", result)
				}
				return result
			}), result)
			_, err := e.Leader(t.Context())
			want(t, err, election.ErrNoLeader)
		}
	})
}

func TestRunEndsWithItsContext(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		e := newElection(t, server.NewClient())
		run := func() {
			ctx, cancel := context.WithTimeout(t.Context(), 2500*time.Millisecond)
			defer cancel()
			want(t, e.Run(ctx, func(ctx context.Context) error {
				<-ctx.Done()
				return ctx.Err()
			}), context.DeadlineExceeded)
		}
		run()
		server.Hold("k")
		run()
		server.Disconnect()
		run()
	})
}

func TestClosingTheClientKeepsTheKeyUntilLeadReturns(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		locks, observer, closed := server.NewClient(), newElection(t, server.NewClient()), make(chan error)
		want(t, newElection(t, locks).Run(t.Context(), func(ctx context.Context) error {
			go func() { closed <- locks.Close(t.Context()) }()
			<-ctx.Done()
			time.Sleep(time.Second)
			if leader, err := observer.Leader(t.Context()); leader.Token != client.TokenFrom(ctx) {
				t.Errorf("got the leader %+v (%v) while lead was running", leader, err)
			}
			return nil
		}), client.ErrClosed)
		want(t, <-closed, nil)
		_, err := observer.Leader(t.Context())
		want(t, err, election.ErrNoLeader)
	})
}

func TestRunPausesAfterEachLostTerm(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		began, terms := time.Now(), 0
		want(t, newElection(t, server.NewClient()).Run(t.Context(), func(ctx context.Context) error {
			if terms++; terms <= 3 {
				server.Lose("k")
				<-ctx.Done()
			}
			return nil
		}), nil)
		if took := time.Since(began).Round(time.Millisecond); took != 3*election.DefaultInterval {
			t.Errorf("three lost terms took %s, want three intervals", took)
		}
	})
}

func TestObserveYieldsEachChangeOnce(t *testing.T) {
	inBubble(t, func(t *testing.T, server *locktest.Server) {
		e := newElection(t, server.NewClient())
		tokens, errs := make(chan uint64, 100), make(chan error, 100)
		go func() {
			for leader, err := range e.Observe(t.Context()) {
				tokens <- leader.Token
				errs <- err
			}
		}()
		expect := func(token uint64, err error) {
			t.Helper()
			server.Advance(3100 * time.Millisecond)
			if n := len(tokens); n != 1 || <-tokens != token {
				t.Fatalf("got %d elements, want one with the token %d", n, token)
			}
			want(t, <-errs, err)
		}
		expect(0, election.ErrNoLeader)
		expect(campaign(t, e).Token(), nil)
		server.Lose("k") // This vacancy falls between two polls.
		second := campaign(t, e)
		expect(second.Token(), nil)
		server.Disconnect()
		expect(0, client.ErrUnavailable)
		server.Reconnect()
		expect(second.Token(), nil)
	})
}

func TestNewRejectsBadDurations(t *testing.T) {
	t.Parallel()
	for text, opt := range map[string]election.Option{"WithLease(0s)": election.WithLease(0), "WithInterval(0s)": election.WithInterval(0)} {
		if _, err := election.New(nil, "k", opt); err == nil || !strings.Contains(err.Error(), text) {
			t.Errorf("%s: got %v", text, err)
		}
	}
}
