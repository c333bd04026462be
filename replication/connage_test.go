package replication

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/session"
)

// reconnectNotices takes the received lines and counts the requests to reconnect.
func (c *asyncCaller) reconnectNotices() (times int) {
	for _, line := range c.take() {
		if strings.HasPrefix(line, "M - ") {
			times++
		}
	}
	return times
}

func TestOldConnectionsAreReplacedGradually(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.MaxConnectionAge = time.Hour
		h.start()
		all := make([]*asyncCaller, 50)
		for i := range all {
			all[i] = h.connectAsync()
			all[i].write("P\n")
		}
		replaced := make(map[time.Duration]int)
		first, total := time.Hour, 0
		for began := time.Now(); time.Since(began) < time.Hour+4*session.HousekeepingInterval; time.Sleep(session.HousekeepingInterval) {
			for _, c := range all {
				if c.reconnectNotices() > 0 {
					minute := time.Since(began).Truncate(time.Minute)
					replaced[minute]++
					first, total = min(first, minute), total+1
				}
			}
		}
		if first < 48*time.Minute || total != len(all) || len(replaced) < 3 {
			t.Errorf("got replacements by age %v, want all, spread over the last 12 minutes", replaced)
		}
		for i, c := range all {
			if !c.isDisconnected() {
				t.Errorf("connection %d is still open", i)
			}
		}
	})
}

// Otherwise all connections older than the new limit would be replaced in the same second.
func TestMaxConnectionAgeCountsFromReload(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := startedHost(t)
		c := h.connectAsync()
		c.write("P\n")
		time.Sleep(61 * time.Minute)
		h.options.MaxConnectionAge = time.Hour
		h.reload()
		time.Sleep(40 * time.Minute)
		h.reload()
		if c.reconnectNotices() > 0 {
			t.Error("the connection was replaced 40 minutes after the reload")
		}
		time.Sleep(20*time.Minute + 4*session.HousekeepingInterval)
		if c.reconnectNotices() != 1 || !c.isDisconnected() {
			t.Error("the connection was not replaced an hour after the reload")
		}
	})
}

func TestWaiterKeepsPlaceWhenConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.MaxConnectionAge = time.Minute
		h.start()
		holder, waiter := h.connectAsync(), h.connectAsync()
		holder.send("A 86400 try k")
		waiter.write("H anna............ 1\nA#1 30 0 k\n")
		notices := 0
		for !waiter.isDisconnected() {
			waiter.write("P\n")
			time.Sleep(time.Second)
			notices += waiter.reconnectNotices()
		}
		if _, waiting := h.count(); notices != 1 || waiting != 1 {
			t.Errorf("got %d notices and %d waiters, want one of each", notices, waiting)
		}
	})
}

func TestReplacedConnectionClosesOnceIdle(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := newHost(t)
		h.options.MaxConnectionAge = time.Minute
		h.start()
		c := h.connectAsync()
		answers := 0
		speak := func() (notices int) {
			c.write("P\n")
			time.Sleep(session.HousekeepingInterval / 2)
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
		if answers != sent || c.isDisconnected() {
			t.Errorf("got %d replies to %d requests, disconnected = %t; want all answered", answers, sent, c.isDisconnected())
		}
		time.Sleep(3 * session.HousekeepingInterval)
		if !c.isDisconnected() {
			t.Error("the idle connection is still open")
		}
	})
}

// The node first asks the client to reconnect.
func TestConnectionClosesWhenCertificateExpires(t *testing.T) {
	t.Parallel()
	bubble(t, func(t *testing.T) {
		h := hostWithRules(t, officeRules())
		c := h.connectWithCertificate(certificate{"backup", time.Now().Add(time.Hour)})
		c.write("A 86400 try backup/db\n")
		time.Sleep(time.Hour - 2*session.HousekeepingInterval)
		if got := c.take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") || c.isDisconnected() {
			t.Fatalf("before the expiry: got %q, disconnected = %t; want only a grant", got, c.isDisconnected())
		}
		time.Sleep(5 * session.HousekeepingInterval)
		if c.reconnectNotices() != 1 || !c.isDisconnected() {
			t.Error("want one notice and a disconnect after the expiry")
		}
		h.expectHeld(1)
	})
}
