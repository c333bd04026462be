package replication

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// asked counts the notices that ask for another connection among those that came.
func (c *caller) asked() (times int) {
	for _, line := range c.take() {
		if strings.HasPrefix(line, "M - ") {
			times++
		}
	}
	return times
}

// TestOldConnectionsAreReplaced: none before its time, and not all at once.
func TestOldConnectionsAreReplaced(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.MaxConnectionAge = time.Hour
		h.start()
		all := make([]*caller, 50)
		for i := range all {
			all[i] = h.dial()
			all[i].send("P\n")
		}
		replaced := make(map[time.Duration]int)
		first, total := time.Hour, 0
		for began := time.Now(); time.Since(began) < time.Hour+4*sweepInterval; time.Sleep(sweepInterval) {
			for _, c := range all {
				if c.asked() > 0 {
					minute := time.Since(began).Truncate(time.Minute)
					replaced[minute]++
					first, total = min(first, minute), total+1
				}
			}
		}
		if first < 48*time.Minute || total != len(all) || len(replaced) < 3 {
			t.Errorf("connections are replaced %v after they began", replaced)
		}
		for i, c := range all {
			if !c.isCut() {
				t.Errorf("connection %d is still open", i)
			}
		}
	})
}

// TestAnAgeThatIsSetLaterCountsFromThen: with most connections older than that, all would
// be replaced in one second.
func TestAnAgeThatIsSetLaterCountsFromThen(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.dial()
		c.send("P\n")
		time.Sleep(61 * time.Minute)
		h.options.MaxConnectionAge = time.Hour
		h.node.Reconfigure(h.env())
		time.Sleep(40 * time.Minute)
		h.node.Reconfigure(h.env())
		if c.asked() > 0 {
			t.Error("the connection is replaced before an hour is nearly over")
		}
		time.Sleep(20*time.Minute + 4*sweepInterval)
		if c.asked() != 1 || !c.isCut() {
			t.Error("it is not replaced after an hour")
		}
	})
}

// TestWhoWaitsOnAConnectionThatIsReplacedKeepsItsPlace: it can ask again on another one.
func TestWhoWaitsOnAConnectionThatIsReplacedKeepsItsPlace(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.MaxConnectionAge = time.Minute
		h.start()
		holder, waiter := h.dial(), h.dial()
		holder.send("A 86400 try k\n")
		synctest.Wait()
		waiter.send("H anna............ 1\nA#1 30 0 k\n")
		notices := 0
		for !waiter.isCut() {
			waiter.send("P\n")
			time.Sleep(time.Second)
			notices += waiter.asked()
		}
		if _, waiting := h.count(); notices != 1 || waiting != 1 {
			t.Errorf("after %d notices %d wait, want one of each", notices, waiting)
		}
	})
}

// TestAConnectionThatIsReplacedEndsOnceItIsQuiet: as long as its client speaks, it is
// answered.
func TestAConnectionThatIsReplacedEndsOnceItIsQuiet(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.MaxConnectionAge = time.Minute
		h.start()
		c := h.dial()
		answers := 0
		speak := func() (notices int) {
			c.send("P\n")
			time.Sleep(sweepInterval / 2)
			for _, line := range c.take() {
				if line == "P" {
					answers++
				} else {
					notices++
				}
			}
			return notices
		}
		sent := 1
		for speak() == 0 {
			sent++
		}
		for range 20 {
			speak()
			sent++
		}
		if answers != sent || c.isCut() {
			t.Errorf("%d of %d requests are answered, cut: %t", answers, sent, c.isCut())
		}
		time.Sleep(3 * sweepInterval)
		if !c.isCut() {
			t.Error("it stays open in silence")
		}
	})
}

// TestAConnectionEndsWithItsCertificate: the client is asked for another one first.
func TestAConnectionEndsWithItsCertificate(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := hostWithRules(t, officeRules())
		c := h.dialWith(certificate{"backup", time.Now().Add(time.Hour)})
		c.send("A 86400 try backup/db\n")
		time.Sleep(time.Hour - 2*sweepInterval)
		if got := c.take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") || c.isCut() {
			t.Fatalf("before it expires: %q, cut: %t", got, c.isCut())
		}
		time.Sleep(5 * sweepInterval)
		if c.asked() != 1 || !c.isCut() {
			t.Error("the connection goes on without a valid certificate")
		}
		if held, _ := h.count(); held != 1 {
			t.Error("the lock ended with the connection")
		}
	})
}
