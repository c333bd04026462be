package requestlock

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// These tests tell the cases that random events seldom reach, or in which the exact time matters.

const ms = time.Millisecond

// tell runs one story with a new fleet.
func tell(t *testing.T, o fleetOptions, backEnds string, story func(*fleet)) {
	startCaddy(t)
	runFleet(t, o, backEnds, story)
}

// at waits until the fleet has that age.
func (f *fleet) at(age time.Duration) *fleet {
	time.Sleep(age - time.Since(f.began))
	return f
}

// want waits for all jobs, and checks the story of each.
func (f *fleet) want(stories ...string) {
	f.t.Helper()
	f.ended.Wait()
	for i, j := range f.jobs {
		if got := strings.Join(j.story, ", "); got != stories[i] {
			f.t.Errorf("job %d got %q, want %q", i, got, stories[i])
		}
	}
}

func TestRetryKeepsItsNewWaitThroughAReload(t *testing.T) {
	tell(t, fleetOptions{wait: 1000 * ms}, "a", func(f *fleet) {
		f.send(job{work: 900 * ms})
		f.send(job{work: 50 * ms, failures: 1})
		f.at(910 * ms).send(job{process: 1, work: 800 * ms})
		f.at(1200 * ms).reload(0)
		f.want("a at 0s", "a at 900ms, a at 1.75s", "a at 950ms")
	})
}

func TestFullQueueRefusesANewcomerButNoRequestThatQueuesAgain(t *testing.T) {
	tell(t, fleetOptions{maxQueue: 1}, "a", func(f *fleet) {
		f.send(job{work: 3000 * ms})
		f.send(job{work: 100 * ms})
		f.send(job{})
		suspend(f.configs[0].routes[0], "a", 2100*ms) // Job 1 loses its place.
		f.at(1500 * ms).send(job{process: 1, work: 100 * ms})
		f.want("a at 0s", "a at 3.1s", "max_queue at 0s", "a at 3s")
	})
}

func TestNewcomerDoesNotOvertakeAWaiterThatHasYetToSeeAReturn(t *testing.T) {
	tell(t, fleetOptions{}, "a", func(f *fleet) {
		f.takeDown("a", 100*ms)
		f.send(job{work: 10 * ms})
		f.at(110 * ms).send(job{})
		f.want("a at 110ms", "a at 120ms")
	})
}

func TestNewcomerDoesNotOvertakeAWaiterThatStartsOver(t *testing.T) {
	tell(t, fleetOptions{}, "a", func(f *fleet) {
		f.send(job{work: 900 * ms})
		f.send(job{work: 100 * ms, login: 95 * ms})
		f.list("b")
		f.at(10 * ms).send(job{})
		f.want("a at 0s", "b at 100ms", "b at 200ms")
	})
}

func TestGrantOfAnotherRouteGoesToAWaiterThatLostItsPlaceInAnOutage(t *testing.T) {
	for route, want := range map[int][]string{1: {"a at 400ms", "a at 410ms"}, 2: {"a at 410ms", "a at 400ms"}} {
		tell(t, fleetOptions{}, "a", func(f *fleet) {
			f.send(job{work: 400 * ms})
			f.takeDown("a", 100*ms)
			f.send(job{work: 10 * ms})
			f.at(110 * ms).send(job{route: route, work: 10 * ms}) // Route 2 has a directive of its own.
			f.want("a at 0s", want[0], want[1])
		})
	}
}

func TestGrantOfAnotherRouteDoesNotGoToAWaiterForWhichTheBackEndIsDown(t *testing.T) {
	tell(t, fleetOptions{}, "a", func(f *fleet) {
		f.send(job{work: 400 * ms})
		suspend(f.configs[0].routes[0], "a", 900*ms)
		f.send(job{})
		f.at(10 * ms).send(job{route: 1, work: 10 * ms})
		f.at(20 * ms).send(job{process: 1})
		f.want("a at 0s", "a at 1s", "a at 400ms", "a at 410ms")
	})
}

func TestWaiterThatGaveItsGrantAwayStaysAheadOfOtherRoutes(t *testing.T) {
	tell(t, fleetOptions{}, "a", func(f *fleet) {
		f.send(job{work: 400 * ms})
		f.takeDown("a", 100*ms)
		f.send(job{work: 10 * ms})
		f.at(110 * ms).send(job{work: 10 * ms})
		f.at(120 * ms).send(job{route: 1, work: 10 * ms})
		f.want("a at 0s", "a at 400ms", "a at 410ms", "a at 420ms")
	})
}

func TestWaiterThatGaveItsGrantAwayKeepsItsOwnDeadline(t *testing.T) {
	tell(t, fleetOptions{wait: 800 * ms}, "a", func(f *fleet) {
		f.send(job{work: 400 * ms})
		f.takeDown("a", 100*ms)
		f.send(job{work: time.Minute})
		f.at(110 * ms).send(job{})
		f.want("a at 0s", "a at 400ms", "timeout at 910ms")
	})
}

func TestRetryLeavesTheBackEndThatFailedItToTheNextWaiter(t *testing.T) {
	tell(t, fleetOptions{}, "a b", func(f *fleet) {
		f.takeDown("b", ms)
		f.send(job{work: 100 * ms, failures: 1})
		f.at(10 * ms).send(job{work: 290 * ms})
		f.at(20 * ms).send(job{work: 500 * ms})
		f.want("a at 0s, b at 300ms", "b at 10ms", "a at 100ms")
	})
}

func TestWaiterGivesBackABackEndThatWentDownDuringItsLookup(t *testing.T) {
	tell(t, fleetOptions{dynamic: true}, "a", func(f *fleet) {
		f.takeDown("a", 300*ms)
		slow := f.send(job{lookup: 200 * ms})
		f.at(310 * ms).send(job{}) // Its grant goes to the first job, which is in a lookup.
		f.at(400*ms).takeDown("a", time.Hour)
		f.ended.Wait()
		if slow.outcome != "no_upstream" {
			f.t.Errorf("the job got %q, want no_upstream", slow.story)
		}
	})
}

func TestCallerThatLeavesBeforeItHasSeenItsGrantFreesTheBackEnd(t *testing.T) {
	tell(t, fleetOptions{dynamic: true}, "a", func(f *fleet) {
		f.takeDown("a", 300*ms)
		slow := f.send(job{lookup: 200 * ms})
		f.at(310 * ms).send(job{}) // Its grant goes to the first job, which is in a lookup.
		f.at(320 * ms).reload(0)
		f.at(400 * ms)
		slow.leave()
		f.want("caller_left at 450ms", "a at 450ms")
	})
}

func TestGrantThatFindsAllWaitersAwayIsGivenBack(t *testing.T) {
	tell(t, fleetOptions{}, "a", func(f *fleet) {
		f.takeDown("a", 100*ms)
		f.send(job{login: 3000 * ms})
		f.at(10 * ms).reload(0)
		f.at(200 * ms).send(job{login: 2000 * ms}) // Its grant waits for the first job.
		f.at(305 * ms).reload(0)
		f.at(400 * ms).send(job{process: 1})
		f.want("a at 6.01s", "a at 2.305s", "a at 1.81s")
	})
}

func TestWaiterWithItsOwnPlaceTakesNoGrantOfAnotherRoute(t *testing.T) {
	tell(t, fleetOptions{limit: 2, dynamic: true}, "a", func(f *fleet) {
		f.send(job{work: 300 * ms})
		f.send(job{work: 310 * ms})
		f.send(job{lookup: 100 * ms})
		f.at(150 * ms).send(job{route: 1})
		f.want("a at 0s", "a at 0s", "a at 400ms", "a at 310ms")
	})
}

func TestUploadThatCannotWaitGetsASlotThatNoWaiterNeeds(t *testing.T) {
	t.Run("the back end is down for the waiter's route", func(t *testing.T) {
		tell(t, fleetOptions{}, "a", func(f *fleet) {
			suspend(f.configs[0].routes[0], "a", 100*ms)
			f.send(job{})
			f.send(job{route: 1, body: "upload"})
			f.want("a at 250ms", "a at 0s")
		})
	})
	t.Run("the waiter has an offer", func(t *testing.T) {
		tell(t, fleetOptions{limit: 2, dynamic: true}, "a", func(f *fleet) {
			f.send(job{work: 300 * ms})
			f.send(job{work: 310 * ms})
			f.send(job{lookup: 100 * ms})
			f.at(320 * ms).send(job{body: "upload"})
			f.want("a at 0s", "a at 0s", "a at 400ms", "a at 320ms")
		})
	})
	t.Run("the waiter has a grant", func(t *testing.T) {
		tell(t, fleetOptions{limit: 2, dynamic: true}, "a", func(f *fleet) {
			f.takeDown("a", 300*ms)
			f.send(job{lookup: 200 * ms})
			f.at(310 * ms).send(job{})
			f.at(320 * ms).send(job{body: "upload"})
			f.want("a at 450ms", "a at 310ms", "a at 320ms")
		})
	})
}

// oddWait ends later at the node than in the proxy, because the client rounds it up to 401 ms.
const oddWait = 400*ms + ms/2

func TestNodeEndsAWaitAndCountsItAsTimedOut(t *testing.T) {
	tell(t, fleetOptions{wait: oddWait, dynamic: true}, "a", func(f *fleet) {
		f.send(job{work: time.Second})
		waiter := f.send(job{})
		f.want("a at 0s", "timeout at 401ms")
		f.wantLookups(waiter, 1)
		if got := f.node.Stats().TimedOut; got != 1 {
			f.t.Errorf("the node counts %d timeouts, want 1", got)
		}
	})
}

func TestOfferAtTheEndOfAWaitLeadsToNoBackEndThatHasLeftTheList(t *testing.T) {
	tell(t, fleetOptions{wait: oddWait, dynamic: true}, "a", func(f *fleet) {
		f.send(job{work: oddWait})
		f.send(job{})
		f.list("b")
		f.want("a at 0s", "timeout at 400.5ms")
	})
}

func (f *fleet) wantLookups(j *job, want int) {
	f.t.Helper()
	if got := f.lookupsOf(j); got != want {
		f.t.Errorf("job %d has made %d lookups, want %d", j.id, got, want)
	}
}

func (f *fleet) lookupsOf(j *job) (count int) {
	f.locked(func() { count = j.lookups })
	return count
}

func TestWaiterThatGaveItsGrantAwayRestsUntilAnOperatorRemovesIt(t *testing.T) {
	tell(t, fleetOptions{dynamic: true}, "a", func(f *fleet) {
		f.send(job{work: 300 * ms})
		f.takeDown("a", 100*ms)
		f.send(job{work: time.Second})
		giver := f.at(110 * ms).send(job{})
		leaver := f.at(310 * ms).send(job{})
		before := f.lookupsOf(giver)
		leaver.leave()
		f.at(700*ms).wantLookups(giver, before)

		pool := wire.PoolName(wire.MembersOf([]string{"gpu/a"}, 0))
		_, queue, _ := f.node.Lock(pool)
		_, err := f.node.RemoveWaiter(pool, queue[0].ID, replication.Requester{})
		must(f.t, err)
		f.want("a at 0s", "a at 300ms", "removed at 700ms", "caller_left at 310ms")
	})
}

func TestWaitersKeepTheirOrderWhenTheOnlyBackEndReturnsAtANewAddress(t *testing.T) {
	// The second job finds the address at 350 ms. A slow lookup of the first is then about to return the old one.
	for _, lookup := range []time.Duration{0, 150 * ms} {
		tell(t, fleetOptions{dynamic: true}, "a", func(f *fleet) {
			f.takeDown("a", time.Hour)
			first := f.send(job{work: ms, lookup: lookup})
			second := f.at(100 * ms).send(job{work: ms})
			f.at(300 * ms).list("b")
			f.ended.Wait()
			if first.outcome != outcomeGranted || second.outcome != outcomeGranted || second.ended.Before(first.ended) {
				f.t.Errorf("the first job got %q, and the second %q", first.story, second.story)
			}
		})
	}
}

func TestNewListWithoutABackEndWakesNoOtherWaiter(t *testing.T) {
	tell(t, fleetOptions{wait: time.Second, dynamic: true}, "a", func(f *fleet) {
		f.takeDown("a", time.Hour)
		f.send(job{})
		second := f.at(100 * ms).send(job{})
		f.list("")
		f.at(300*ms).wantLookups(second, 0)
	})
}

func TestWaiterNoticesAReloadWithoutAnInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, stop := context.WithTimeout(t.Context(), ms)
		defer stop()
		h := queueBehindDead("a")[0]
		h.limiter.config = config.Done()
		h.upstreams.choice.addrs = nil
		h.upstreams.choice.proxy.handler.DynamicUpstreams = nil
		if _, err := h.queueForUpstream(t.Context(), time.Now().Add(time.Second)); !errors.Is(err, errReloaded) {
			t.Errorf("got %v, want %v", err, errReloaded)
		}
	})
}

func TestWaiterThatIsRefusedAtOnePlaceGivesUpTheOtherAndTakesNoNewOne(t *testing.T) {
	h := queueBehindDead("a")[0]
	other, cancel := context.WithCancel(t.Context())
	defer cancel()
	refused := &place{owner: h.waiter}
	h.waiter.places = []*place{refused, {owner: h.waiter, cancel: cancel}}

	h.usage.endPlace(refused, client.ErrRemoved)
	if other.Err() == nil {
		t.Error("the other place still waits")
	}
	_, err := h.queueForUpstream(t.Context(), time.Now().Add(time.Hour))
	if !errors.Is(err, client.ErrRemoved) || h.hadPlace {
		t.Errorf("got %v, and took a new place: %t", err, h.hadPlace)
	}
}
