package replication

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// manyAcquires is more than a table removes from its queues in one call.
const manyAcquires = 1100

func times(count int, line string) []string { return slices.Repeat([]string{line}, count) }

func TestHalfCloseRejectsBufferedAcquiresAtOnce(t *testing.T) {
	t.Parallel()
	for _, acquires := range []int{1, manyAcquires} {
		bubble(t, func(t *testing.T) {
			h := patientHost(t)
			standby := withStandbys(t, h, peerAddr)[0]
			h.beginHandoff()
			c := h.connectAsync().send(times(acquires, "A 30 0 k")...)
			h.check()
			c.closeWrite()
			c.expect(t, times(acquires, "E A not-ready k")...)
			h.checkIdle()
			standby.disconnect()
			if !h.isEmpty() {
				t.Error("the client that left was granted the key")
			}
		})
	}
}

func TestFailedHandoffProcessesBufferedRequestsAtOnce(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standby := withStandbys(t, h, peerAddr)[0]
		callers := []*asyncCaller{h.connectAsync(), h.connectAsync(), h.connectAsync()}
		for range 3 {
			h.beginHandoff()
			for _, c := range callers {
				c.send("Q#1 a", "Q#2 b").expect(t)
			}
			standby.disconnect()
			for _, c := range callers {
				c.expect(t, "Q#1 ", "Q#2 ")
			}
			standby.connect(t, h)
		}
		if got := h.node.Status().Moves.FailedHandoffs; got != 3 {
			t.Errorf("got %d failed handoffs, want 3", got)
		}
	})
}

func TestBufferedAcquiresEndIndividuallyWithTheirWaits(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		withStandbys(t, h, peerAddr)
		h.beginHandoff()
		c := h.connectAsync()
		for range 2 {
			c.send("A 30 3 third", "A 30 1 first", "A 30 2 second", "A 30 4 fourth")
			for _, key := range []string{"first", "second", "third", "fourth"} {
				time.Sleep(time.Second - time.Millisecond)
				c.expect(t)
				time.Sleep(time.Millisecond)
				c.expect(t, "E A not-ready "+key)
				h.check()
			}
		}
	})
}

func TestFullRequestBufferResumesAfterFailedHandoff(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		const queries = 2 * maxBufferedBytes / wire.MaxKey
		h := patientHost(t)
		h.options.MaxOutbox = 8 * maxBufferedBytes
		standby, c := withStandbys(t, h, peerAddr)[0], h.connectAsync()
		for range 2 {
			h.beginHandoff()
			c.send(times(queries, "Q "+strings.Repeat("k", wire.MaxKey))...)
			if got := h.node.Memory().Requests; got < maxBufferedBytes || got > maxBufferedBytes+2*largeInbox {
				t.Errorf("got %d buffered bytes, want about %d", got, maxBufferedBytes)
			}
			standby.disconnect()
			c.expect(t, times(queries, "Q 0 ")...)
			if got := h.node.Memory().Requests; got != 0 {
				t.Errorf("got %d buffered bytes after the replies, want 0", got)
			}
			standby.connect(t, h)
		}
	})
}

func TestWaitersThatLeaveDuringFailedHandoffGetNoGrant(t *testing.T) {
	t.Parallel()
	// A buffered request keeps the connection open after the client has left.
	for name, last := range map[string]string{"nothing is buffered": "P", "a release is buffered": "R 1 k"} {
		bubbleRun(t, name, func(t *testing.T) {
			h := patientHost(t)
			standby := withStandbys(t, h, peerAddr)[0]
			h.connectAsync().acquire(t, "1", "k")
			leaving := []*asyncCaller{h.connectAsync().send("A 30 0 k"), h.connectAsync().send(times(manyAcquires, "A 30 0 k")...), h.connectAsync().send("A 30 0 k")}
			staying := h.connectAsync().send("A 30 0 k")
			h.beginHandoff()
			for _, c := range leaving {
				c.send(last).hangUp()
			}
			time.Sleep(2 * time.Second)
			standby.disconnect()
			staying.expect(t, "A ")
		})
	}
}

func TestHandoffRedirectsNonResendableAcquires(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standby := withStandbys(t, h, peerAddr)[0]
		var waiters []*asyncCaller
		for _, key := range []string{"a", "b", "c"} {
			h.connectAsync().acquire(t, "30", key)
			waiters = append(waiters, h.connectAsync().send("A#1 30 0 "+key, "A#2 30 0 "+key))
		}
		h.beginHandoff()
		standby.takeOver(t, h)
		for _, c := range waiters {
			c.expect(t, "M#1 "+peerAddr, "M#2 "+peerAddr)
		}
	})
}

// Both calls also poll once a second, which would hide a lost wake-up.
func TestHandoffAndShutdownReturnWhenHandoffEnds(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standby := withStandbys(t, h, peerAddr)[0]
		began, result := time.Now(), make(chan error)
		for range 2 {
			go func() {
				_, err := h.node.Handoff(t.Context(), HandoffRequest{})
				result <- err
			}()
			synctest.Wait()
			standby.disconnect()
			if err := <-result; !errors.Is(err, ErrHandoffFailed) {
				t.Errorf("Handoff returned %v, want ErrHandoffFailed", err)
			}
			standby.connect(t, h)
		}
		if late := time.Since(began); late != 0 {
			t.Errorf("Handoff returned %s late", late)
		}
	})
	bubble(t, func(t *testing.T) {
		h := patientHost(t)
		standby := withStandbys(t, h, peerAddr)[0]
		began, result := time.Now(), make(chan error)
		go func() { result <- h.stop() }()
		synctest.Wait()
		standby.takeOver(t, h)
		if err := <-result; err != nil || time.Since(began) != 0 {
			t.Errorf("Shutdown returned %v, %s late", err, time.Since(began))
		}
	})
}
