package session_test

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/session"
)

// reconnectNotices takes the received lines and counts the requests to reconnect.
func reconnectNotices(c *hosttest.AsyncCaller) (times int) {
	for _, line := range c.Take() {
		if strings.HasPrefix(line, "M - ") {
			times++
		}
	}
	return times
}

func TestOldConnectionsAreReplacedGradually(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.MaxConnectionAge = time.Hour
		h.Start()
		all := make([]*hosttest.AsyncCaller, 50)
		for i := range all {
			all[i] = h.ConnectAsync()
			all[i].Write("P\n")
		}
		replaced := make(map[time.Duration]int)
		first, total := time.Hour, 0
		for began := time.Now(); time.Since(began) < time.Hour+4*session.HousekeepingInterval; time.Sleep(session.HousekeepingInterval) {
			for _, c := range all {
				if reconnectNotices(c) > 0 {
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
			if !c.IsDisconnected() {
				t.Errorf("connection %d is still open", i)
			}
		}
	})
}

// Otherwise all connections older than the new limit would be replaced in the same second.
func TestMaxConnectionAgeCountsFromReload(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.ConnectAsync()
		c.Write("P\n")
		time.Sleep(61 * time.Minute)
		h.Options.MaxConnectionAge = time.Hour
		h.Reload()
		time.Sleep(40 * time.Minute)
		h.Reload()
		if reconnectNotices(c) > 0 {
			t.Error("the connection was replaced 40 minutes after the reload")
		}
		time.Sleep(20*time.Minute + 4*session.HousekeepingInterval)
		if reconnectNotices(c) != 1 || !c.IsDisconnected() {
			t.Error("the connection was not replaced an hour after the reload")
		}
	})
}

func TestWaiterKeepsPlaceWhenConnectionIsReplaced(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.MaxConnectionAge = time.Minute
		h.Start()
		holder, waiter := h.ConnectAsync(), h.ConnectAsync()
		holder.Send("A 86400 try k")
		waiter.Write("H anna............ 1\nA#1 30 0 k\n")
		notices := 0
		for !waiter.IsDisconnected() {
			waiter.Write("P\n")
			time.Sleep(time.Second)
			notices += reconnectNotices(waiter)
		}
		if _, waiting := h.Count(); notices != 1 || waiting != 1 {
			t.Errorf("got %d notices and %d waiters, want one of each", notices, waiting)
		}
	})
}

func TestReplacedConnectionClosesOnceIdle(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.MaxConnectionAge = time.Minute
		h.Start()
		c := h.ConnectAsync()
		answers := 0
		speak := func() (notices int) {
			c.Write("P\n")
			time.Sleep(session.HousekeepingInterval / 2)
			for _, line := range c.Take() {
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
		if answers != sent || c.IsDisconnected() {
			t.Errorf("got %d replies to %d requests, disconnected = %t; want all answered", answers, sent, c.IsDisconnected())
		}
		time.Sleep(3 * session.HousekeepingInterval)
		if !c.IsDisconnected() {
			t.Error("the idle connection is still open")
		}
	})
}

// The node first asks the client to reconnect.
func TestConnectionClosesWhenCertificateExpires(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.OfficeRules())
		c := h.ConnectWithCertificate(hosttest.Certificate{Name: "backup", Until: time.Now().Add(time.Hour)})
		c.Write("A 86400 try backup/db\n")
		time.Sleep(time.Hour - 2*session.HousekeepingInterval)
		if got := c.Take(); len(got) != 1 || !strings.HasPrefix(got[0], "A ") || c.IsDisconnected() {
			t.Fatalf("before the expiry: got %q, disconnected = %t; want only a grant", got, c.IsDisconnected())
		}
		time.Sleep(5 * session.HousekeepingInterval)
		if reconnectNotices(c) != 1 || !c.IsDisconnected() {
			t.Error("want one notice and a disconnect after the expiry")
		}
		h.ExpectHeld(1)
	})
}
