package sim

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/test/effort"
)

// semaphoreScene is a cluster in which anna and bert hold two of the three places of orders/1.
// Tests falsify a part of it, to show that a check notices.
type semaphoreScene struct {
	*story
	a *process
}

const sceneKey = 1

func newSemaphoreScene(t *testing.T) semaphoreScene {
	s := newStory(t, 1)
	s.do("the cluster is a, b")
	s.do("anna dials a, then bert dials a, then carl dials a")
	s.do("anna> A#1 60/3 0 orders/1")
	s.do("bert> A#1 60/3 0 orders/1")
	return semaphoreScene{s, s.running("a")}
}

func (s semaphoreScene) model() *keyState { return &s.a.term.keys[sceneKey] }

// decide reports a decision that the node has not made.
func (s semaphoreScene) decide(kind lockcore.Kind, h holder) {
	s.w.decided(s.a, &lockcore.Effect{
		Kind: kind, Key: []byte(keyNames[sceneKey]), Token: h.token, Limit: h.limit,
		Owner: &lockcore.Owner{Client: h.client}, Acquire: h.tag,
	})
}

func (s semaphoreScene) grant(name string, limit lockcore.Limit) {
	s.decide(lockcore.Granted, holder{s.a.term.last + 1, limit, acquire{s.caller(name).id(), 1}})
}

func (s semaphoreScene) merge(h holder) {
	s.w.history.issued[h.token] = grant{key: sceneKey, holder: h}
	s.decide(lockcore.Granted, h)
}

// lock returns anna's view of her lock, had she asked for this limit.
func (s semaphoreScene) lock(limit lockcore.Limit) *lock {
	c := &client{machine: s.caller("anna").machine}
	return &lock{c: c, key: sceneKey, token: s.model().held[0].token, limit: limit, until: c.mono() + time.Minute}
}

// handOff checks a handoff whose old node had the changed inventory.
func (s semaphoreScene) handOff(change func(held []heldLock, queue []queued)) {
	s.do("carl> A#1 60 0 orders/1")
	before := takeInventory(s.a)
	change(before.held[keyNames[sceneKey]], before.queue[keyNames[sceneKey]])
	s.w.checkHandoff(&handoff{before: before}, s.running("b"))
}

var holderViolations = []struct {
	name, invariant string
	cause           func(s semaphoreScene)
}{
	{"a writer joins", "one-holder", func(s semaphoreScene) { s.grant("carl", lockcore.Exclusive) }},
	{"the newcomer's limit is exceeded", "one-holder", func(s semaphoreScene) { s.grant("carl", 2) }},
	{"an earlier limit is exceeded", "one-holder", func(s semaphoreScene) {
		s.do("carl> A#1 60/5 0 orders/1")
		s.grant("dora", 5)
	}},
	{"a resent acquire takes a second place", "no-leak", func(s semaphoreScene) { s.grant("anna", 3) }},
	{"a reader overtakes a writer", "fifo", func(s semaphoreScene) {
		s.do("carl> A#1 60 0 orders/1")
		s.grant("dora", lockcore.Unlimited)
	}},
	{"a released holder stays", "no-leak", func(s semaphoreScene) {
		s.decide(lockcore.Released, s.model().held[1])
		s.w.runFor(time.Second)
	}},
	{"a place stays unused", "no-stall", func(s semaphoreScene) {
		s.do("carl> A#1 60 0 orders/1")
		s.do("anna> A#2 60/3 0 orders/1")
		s.caller("carl").send("A#1 60 try orders/1")
		for len(s.model().queue) == 2 {
			s.w.step(time.Hour)
		}
		s.a.host.discardWork() // That drops the timer that would grant the key.
		s.w.checkTables(s.a)
		s.w.runFor(2 * grantDelay)
	}},
	{"a merge evicts without need", "no-loss", func(s semaphoreScene) {
		s.a.merging = s.a.term.last + 1
		s.w.history.issued[s.a.merging] = grant{holder: holder{token: s.a.merging, limit: 3}}
		s.decide(lockcore.Evicted, s.model().held[0])
	}},
	{"a merge displaces a greater token", "one-holder", func(s semaphoreScene) { s.merge(holder{token: 1, limit: 2}) }},
	{"a merge changes a limit", "one-holder", func(s semaphoreScene) {
		token := s.a.term.last + 1
		s.w.history.issued[token] = grant{key: sceneKey, holder: holder{token: token, limit: 3}}
		s.decide(lockcore.Granted, holder{token: token, limit: 4})
	}},
	{"a merge revives a holder", "no-return", func(s semaphoreScene) {
		anna := s.model().held[0]
		s.do(fmt.Sprintf("anna> R %d orders/1", anna.token))
		s.merge(anna)
	}},
	{"a grant has another limit than its acquire", "one-holder", func(s semaphoreScene) { s.w.checkIssued(s.lock(2)) }},
	{"a client relies on a forgotten lock", "one-holder", func(s semaphoreScene) {
		s.w.plan.class, s.w.holders[sceneKey] = calm, []*lock{s.lock(3)}
		s.model().held = nil
		s.grant("carl", lockcore.Exclusive)
	}},
	{"the resource changes under a reader", "fenced-resource", func(s semaphoreScene) {
		s.w.resources[sceneKey].version++
		s.lock(3).finishUse(0)
	}},
	{"a copy changes a holder's limit", "handoff-lossless", func(s semaphoreScene) {
		s.handOff(func(held []heldLock, _ []queued) { held[1].limit++ })
	}},
	{"a copy changes a waiter's limit", "handoff-lossless", func(s semaphoreScene) {
		s.handOff(func(_ []heldLock, queue []queued) { queue[0].limit = 2 })
	}},
	{"a handoff shortens the second lease", "handoff-lossless", func(s semaphoreScene) {
		s.handOff(func(held []heldLock, _ []queued) { s.w.history.setLeaseEnd(held[1].token, time.Hour) })
	}},
	{"a restart loses the second holder", "no-loss", func(s semaphoreScene) {
		s.w.plan.class, s.w.restartModel.saved = restarts, takeInventory(s.a)
		s.w.restartModel.saved.held[keyNames[sceneKey]][1].token++
		s.w.checkRestored()
	}},
	{"a restart revives the second holder", "no-return", func(s semaphoreScene) {
		s.w.plan.class, s.w.restartModel.freedBy[s.model().held[1].token] = restarts, s.node("b")
		s.w.checkNoneRevived(s.a)
	}},
}

func TestChecksDetectViolationsAmongHolders(t *testing.T) {
	t.Parallel()
	for _, c := range holderViolations {
		t.Run(c.name, func(t *testing.T) {
			s := newSemaphoreScene(t)
			c.cause(s)
			if err := s.w.failure; err == nil || !strings.HasPrefix(err.Error(), c.invariant) {
				t.Errorf("got %v, want a violation of %s", err, c.invariant)
			}
		})
	}
}

func TestNodeInDoubtMayReviveOnlyALockThatAnotherHostEnded(t *testing.T) {
	t.Parallel()
	for endedBy, wantFailure := range map[string]bool{"a": true, "b": false} {
		t.Run("ended by "+endedBy, func(t *testing.T) {
			s := newStory(t, 1)
			s.do("the cluster is a, b")
			s.do("a is stopped")
			s.do("b is stopped")
			s.do("a starts")
			s.do("+ 61s")
			s.do("a serves in doubt")
			s.do("anna dials a")
			s.do("anna> A#1 60 0 orders/1")

			a := s.running("a")
			token := a.term.keys[sceneKey].held[0].token
			s.w.plan.class, s.w.restartModel.freedBy[token] = restarts, s.node(endedBy)
			s.w.checkNoneRevived(a)
			if err := s.w.failure; (err != nil) != wantFailure {
				t.Errorf("got the failure %v, want one: %t", err, wantFailure)
			}
		})
	}
}

func TestSharedWorkloadReachesEveryKindOfSharing(t *testing.T) {
	effort.SkipUnlessFull(t, "needs many seeds")
	t.Parallel()
	var sum Result
	seed := uint64(1)
	for s := sometimesSemaphoreFull; s <= sometimesMergeDisplacedShared; s++ {
		for ; sum.Sometimes[s] == 0; seed++ {
			result, err := Run(seed, Options{Shared: true})
			if err != nil || seed > 1000 {
				t.Fatalf("%d seeds have not reached %q: %v", seed, sometimesNames[s], err)
			}
			sum.Add(&result)
		}
	}
}
