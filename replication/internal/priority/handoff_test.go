package priority_test

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

// maxBufferedBytes repeats the unexported constant of package session.
const maxBufferedBytes = 1 << 20

func TestHalfCloseRejectsBufferedAcquiresAtOnce(t *testing.T) {
	t.Parallel()
	for _, acquires := range []int{1, hosttest.ManyAcquires} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := hosttest.PatientHost(t)
			standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
			h.BeginHandoff()
			c := h.ConnectAsync().Send(hosttest.Times(acquires, "A 30 0 k")...)
			h.Check()
			c.CloseWrite()
			c.Expect(t, hosttest.Times(acquires, "E A not-ready k")...)
			h.CheckIdle()
			standby.Disconnect()
			if !h.IsEmpty() {
				t.Error("the client that left was granted the key")
			}
		})
	}
}

func TestFailedHandoffProcessesBufferedRequestsAtOnce(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
		callers := []*hosttest.AsyncCaller{h.ConnectAsync(), h.ConnectAsync(), h.ConnectAsync()}
		for range 3 {
			h.BeginHandoff()
			for _, c := range callers {
				c.Send("Q#1 a", "Q#2 b").Expect(t)
			}
			standby.Disconnect()
			for _, c := range callers {
				c.Expect(t, "Q#1 ", "Q#2 ")
			}
			standby.Connect(t, h)
		}
		if got := h.Node.Status().Moves.FailedHandoffs; got != 3 {
			t.Errorf("got %d failed handoffs, want 3", got)
		}
	})
}

func TestBufferedAcquiresEndIndividuallyWithTheirWaits(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		hosttest.WithStandbys(t, h, hosttest.PeerAddr)
		h.BeginHandoff()
		c := h.ConnectAsync()
		for range 2 {
			c.Send("A 30 3 third", "A 30 1 first", "A 30 2 second", "A 30 4 fourth")
			for _, key := range []string{"first", "second", "third", "fourth"} {
				time.Sleep(time.Second - time.Millisecond)
				c.Expect(t)
				time.Sleep(time.Millisecond)
				c.Expect(t, "E A not-ready "+key)
				h.Check()
			}
		}
	})
}

func TestFullRequestBufferResumesAfterFailedHandoff(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		const queries = 2 * maxBufferedBytes / wire.MaxKey
		h := hosttest.PatientHost(t)
		h.Options.MaxOutbox = 8 * maxBufferedBytes
		standby, c := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0], h.ConnectAsync()
		for range 2 {
			h.BeginHandoff()
			c.Send(hosttest.Times(queries, "Q "+strings.Repeat("k", wire.MaxKey))...)
			if got := h.Node.Memory().Requests; got < maxBufferedBytes || got > maxBufferedBytes+2*hosttest.LargeInbox {
				t.Errorf("got %d buffered bytes, want about %d", got, maxBufferedBytes)
			}
			standby.Disconnect()
			c.Expect(t, hosttest.Times(queries, "Q 0 ")...)
			if got := h.Node.Memory().Requests; got != 0 {
				t.Errorf("got %d buffered bytes after the replies, want 0", got)
			}
			standby.Connect(t, h)
		}
	})
}

func TestWaitersThatLeaveDuringFailedHandoffGetNoGrant(t *testing.T) {
	t.Parallel()
	// A buffered request keeps the connection open after the client has left.
	for name, last := range map[string]string{"nothing is buffered": "P", "a release is buffered": "R 1 k"} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hosttest.PatientHost(t)
			standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
			h.ConnectAsync().Acquire(t, "1", "k")
			leaving := []*hosttest.AsyncCaller{h.ConnectAsync().Send("A 30 0 k"), h.ConnectAsync().Send(hosttest.Times(hosttest.ManyAcquires, "A 30 0 k")...), h.ConnectAsync().Send("A 30 0 k")}
			staying := h.ConnectAsync().Send("A 30 0 k")
			h.BeginHandoff()
			for _, c := range leaving {
				c.Send(last).HangUp()
			}
			time.Sleep(2 * time.Second)
			standby.Disconnect()
			staying.Send("P").Expect(t, "P") // The standby may have taken over, so the node needs a sign of life.
			time.Sleep(time.Second)
			staying.Expect(t, "A ")
		})
	}
}

// The release is applied after the client has left, and must not grant the key to that client's own waiter.
func TestBufferedReleaseOfALeavingClientSkipsItsWaiter(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
		leaving := h.ConnectAsync()
		release := leaving.Acquire(t, "30", "k")
		leaving.Send("A 30 0 k")
		staying := h.ConnectAsync().Send("A 30 0 k")
		h.BeginHandoff()
		leaving.Send(release).HangUp()
		time.Sleep(2 * time.Second)
		standby.Disconnect()
		time.Sleep(2 * time.Second)
		staying.Expect(t, "A ")
	})
}

func TestHandoffRedirectsNonResendableAcquires(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
		var waiters []*hosttest.AsyncCaller
		for _, key := range []string{"a", "b", "c"} {
			h.ConnectAsync().Acquire(t, "30", key)
			waiters = append(waiters, h.ConnectAsync().Send("A#1 30 0 "+key, "A#2 30 0 "+key))
		}
		h.BeginHandoff()
		standby.TakeOver(t, h)
		for _, c := range waiters {
			c.Expect(t, "M#1 "+hosttest.PeerAddr, "M#2 "+hosttest.PeerAddr)
		}
	})
}

// Both calls also poll once a second, which would hide a lost wake-up.
func TestHandoffAndShutdownReturnWhenHandoffEnds(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
		began, result := time.Now(), make(chan error)
		for range 2 {
			go func() {
				_, err := h.Node.Handoff(t.Context(), replication.HandoffRequest{})
				result <- err
			}()
			synctest.Wait()
			standby.Disconnect()
			if err := <-result; !errors.Is(err, replication.ErrHandoffFailed) {
				t.Errorf("Handoff returned %v, want ErrHandoffFailed", err)
			}
			standby.Connect(t, h)
		}
		if late := time.Since(began); late != 0 {
			t.Errorf("Handoff returned %s late", late)
		}
	})
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.PatientHost(t)
		standby := hosttest.WithStandbys(t, h, hosttest.PeerAddr)[0]
		began, result := time.Now(), make(chan error)
		go func() { result <- h.Stop() }()
		synctest.Wait()
		standby.TakeOver(t, h)
		if err := <-result; err != nil || time.Since(began) != 0 {
			t.Errorf("Shutdown returned %v, %s late", err, time.Since(began))
		}
	})
}
