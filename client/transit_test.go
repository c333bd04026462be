package client_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// transit is a client with a lock on "k", whose renewals stay in transit.
type transit struct {
	*fixture
	c    *client.Client
	lock *client.Lock
}

// withTransit runs a test whose client has two connections to one node, and the given ping timeout.
func withTransit(t *testing.T, pingTimeout time.Duration, script func(t *testing.T, tr transit), opts ...client.LockOption) {
	t.Helper()
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA}, client.WithPing(time.Second, pingTimeout))
		fx.allowLeftovers = len(opts) > 0 // The key stays held for the time of WithAtLeast.
		lock := fx.acquire(c, "k", append(opts, client.WithLease(time.Hour), client.WithoutRenewal())...)
		script(t, transit{fx, c, lock})
	})
}

// leaveUnanswered renews the lock. The first attempt meets the fault, and the second succeeds a second later. It
// returns the connection of the first.
func (tr transit) leaveUnanswered(lease time.Duration, fault action) *session {
	tr.t.Helper()
	first := len(tr.requests(wire.OpKeep))
	tr.intercept("", once(wire.OpKeep, fault))
	mustRenew(tr.t, tr.lock, lease)
	return tr.requests(wire.OpKeep)[first].session
}

// useNext makes the client send its next request on s, or on the other connection.
func (tr transit) useNext(s *session, same bool) {
	tr.t.Helper()
	for range 2 { // The connections take turns.
		tr.timeQuery(tr.c)
		queries := tr.requests(wire.OpQuery)
		if wasOnS := queries[len(queries)-1].session == s; wasOnS != same {
			return
		}
	}
	tr.t.Fatal("the connections do not take turns")
}

func (tr transit) useConnection(s *session)   { tr.useNext(s, true) }
func (tr transit) avoidConnection(s *session) { tr.useNext(s, false) }

// checkTakes runs a request, which must succeed after want. The client may notice that time 10 ms late.
func (tr transit) checkTakes(want time.Duration, request func(context.Context) error) {
	tr.t.Helper()
	start := time.Now()
	checkIs(tr.t, request(tr.t.Context()), nil)
	if took := time.Since(start); took < want || took > want+10*time.Millisecond {
		tr.t.Errorf("the request took %s, want %s", took, want)
	}
}

func (tr transit) longerRenewal(ctx context.Context) error { return tr.lock.Renew(ctx, 2*time.Hour) }

var neverAnswered = action{ignore: true}

func TestLongerRenewalWaitsForReplyToShorterOne(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		tr.avoidConnection(tr.leaveUnanswered(time.Hour, action{delay: 3 * time.Second}))
		tr.checkTakes(2*time.Second, tr.longerRenewal)
		tr.checkGivenUp()
	})
}

func TestLongerRenewalWaitsForEveryShorterOneOfConnection(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		slow := tr.leaveUnanswered(time.Hour, action{delay: 3 * time.Second})
		tr.useConnection(slow)
		tr.leaveUnanswered(time.Hour, action{delay: 5 * time.Second})
		tr.avoidConnection(slow)
		tr.checkTakes(4*time.Second, tr.longerRenewal)
		tr.checkGivenUp()
	})
}

func TestLongerRenewalGivesUpConnectionOnePingTimeoutAfterShorterOne(t *testing.T) {
	withTransit(t, 5*time.Second, func(t *testing.T, tr transit) {
		silent := tr.leaveUnanswered(time.Hour, neverAnswered)
		time.Sleep(2 * time.Second)
		mustRenew(t, tr.lock, time.Hour) // This one is answered, so it must not restart the timeout.
		tr.avoidConnection(silent)
		tr.checkTakes(3*time.Second, tr.longerRenewal)
		tr.checkGivenUp(silent)
	})
}

func TestLongerRenewalWaitsForAtMostHalfOfTheLease(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		silent := tr.leaveUnanswered(20*time.Second, neverAnswered)
		tr.avoidConnection(silent)
		tr.checkTakes(tr.lock.LeaseLeft()/2, tr.longerRenewal)
		tr.checkGivenUp(silent)
	})
}

func TestLongerRenewalGivesUpBrokenConnectionAtOnce(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		broken := tr.leaveUnanswered(time.Hour, action{resetBefore: true})
		tr.checkTakes(0, tr.longerRenewal)
		tr.checkGivenUp(broken)
	})
}

func TestLongerRenewalGivesUpBrokenConnectionButNotOneThatHasAnswered(t *testing.T) {
	t.Parallel()
	for name, refusals := range map[string]int{"first attempt": 0, "third attempt": 2} {
		t.Run(name, func(t *testing.T) {
			withTransit(t, time.Minute, func(t *testing.T, tr transit) {
				slow := tr.leaveUnanswered(time.Hour, action{delay: 3 * time.Second})
				tr.avoidConnection(slow)
				broken := tr.leaveUnanswered(time.Hour, action{resetBefore: true})
				time.Sleep(3 * time.Second)

				tr.avoidConnection(slow)
				tr.intercept("", sequence(wire.OpKeep, append(slices.Repeat([]response{notReady}, refusals), served)...))
				tr.checkTakes(0, tr.longerRenewal)
				tr.checkGivenUp(broken)
			})
		})
	}
}

func TestLongerRenewalWithoutServerIsUnavailable(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		tr.leaveUnanswered(time.Hour, neverAnswered)
		tr.stop(nodeA)
		checkIs(t, tr.longerRenewal(t.Context()), client.ErrUnavailable)
	})
}

func TestLongerRenewalDoesNotWaitOnConnectionOfShorterOne(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		tr.useConnection(tr.leaveUnanswered(time.Hour, neverAnswered))
		tr.checkTakes(0, tr.longerRenewal)
		tr.checkGivenUp()
	})
}

func TestLongerRenewalDoesNotWaitForRenewalOfAnotherLock(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		own := tr.leaveUnanswered(time.Hour, neverAnswered)
		other := transit{tr.fixture, tr.c, tr.acquire(tr.c, "other")}
		other.avoidConnection(own)
		other.leaveUnanswered(time.Hour, neverAnswered)

		tr.useConnection(own)
		tr.checkTakes(0, tr.longerRenewal)
		tr.checkGivenUp()
	})
}

func TestLongerRenewalDoesNotWaitForShorterOneAtFormerActiveNode(t *testing.T) {
	t.Parallel()
	nodes := []string{nodeA, nodeB}
	simulate(t, nodes, func(t *testing.T, fx *fixture) {
		c := fx.client(nodes)
		tr := transit{fx, c, fx.acquire(c, "k", client.WithLease(time.Hour))}
		tr.leaveUnanswered(time.Hour, neverAnswered)
		fx.activate(nodeB)
		synctest.Wait()
		tr.checkTakes(0, tr.longerRenewal)
	})
}

func TestLongerRenewalStopsWaitingAtItsDeadline(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		tr.avoidConnection(tr.leaveUnanswered(time.Hour, neverAnswered))
		start := time.Now()
		checkIs(t, tr.longerRenewal(tr.timeout(time.Second)), context.DeadlineExceeded)
		checkReturnedNear(t, start, time.Second)
		tr.checkGivenUp()
	})
}

var atLeast = client.WithAtLeast(time.Minute)

func TestReleaseWithAtLeastWaitsForReplyToRenewal(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		tr.avoidConnection(tr.leaveUnanswered(time.Hour, action{delay: 3 * time.Second}))
		tr.checkTakes(2*time.Second, tr.lock.Release)
		tr.checkGivenUp()
	}, atLeast)
}

func TestReleaseWithAtLeastGivesUpConnectionOfRenewalWhileCallerStillWaits(t *testing.T) {
	t.Parallel()
	for pingTimeout, want := range map[time.Duration]time.Duration{2 * time.Second: 2 * time.Second, time.Minute: 4 * time.Second} {
		t.Run("ping timeout of "+pingTimeout.String(), func(t *testing.T) {
			withTransit(t, pingTimeout, func(t *testing.T, tr transit) {
				silent := tr.leaveUnanswered(time.Hour, neverAnswered)
				tr.avoidConnection(silent)
				tr.checkTakes(want, tr.lock.Release)
				tr.checkGivenUp(silent)
			}, atLeast)
		})
	}
}

func TestCloseWithAtLeastGivesUpConnectionOfRenewalAtOnce(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		silent := tr.leaveUnanswered(time.Hour, neverAnswered)
		tr.avoidConnection(silent)
		tr.checkTakes(0, tr.c.Close)
		tr.checkGivenUp(silent)
	}, atLeast)
}

func TestReleaseWithoutAtLeastDoesNotWaitForRenewal(t *testing.T) {
	withTransit(t, time.Minute, func(t *testing.T, tr transit) {
		tr.avoidConnection(tr.leaveUnanswered(time.Hour, neverAnswered))
		tr.checkTakes(0, tr.lock.Release)
		tr.checkGivenUp()
	})
}
