package client_test

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
)

func TestStatsCountOperations(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA})
		lock := fx.acquire(c, "k", client.WithLease(3*time.Second))
		_, err := c.TryAcquire(t.Context(), "k")
		checkIs(t, err, client.ErrTimeout)
		time.Sleep(1500 * time.Millisecond)
		if got := c.Stats(); got.Connections != 2 || got.Held != 1 || got.Renewed != 1 {
			t.Errorf("got %+v, want 2 connections, 1 held lock and 1 renewal", got)
		}
		fx.release(lock)
		lost := fx.acquire(c, "k", client.WithLease(time.Second), client.WithoutRenewal())
		<-lost.Done()
		fx.reset(nodeA)
		time.Sleep(5 * time.Second)
		got := c.Stats()
		want := client.Stats{
			Connections: 2, Active: 1, Acquired: 2, TimedOut: 1, Released: 1, Lost: 1, Renewed: 1,
			Dials: 4, Connects: 4,
		}
		if got != want {
			t.Errorf("got\n%+v, want\n%+v", got, want)
		}
	})
}

// Servers that do not list each other as peers are all active, and each grants every key.
func TestStatsCountActiveServers(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.release(fx.acquire(c, "k"))
		checkEqual(t, "active servers in a cluster", c.Stats().Active, 1)
		fx.splitOff(nodeB, fx.generation+10)
		fx.reset(nodeB)
		time.Sleep(5 * time.Second)
		checkEqual(t, "active servers after the split", c.Stats().Active, 2)
	})
}

// The client's idle connection to the old node stays open until its next ping has timed out.
func TestStatsCountNoSilentServerAfterAFailover(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB})
		fx.release(fx.acquire(c, "k"))
		time.Sleep(time.Second)
		fx.blackhole(nodeA)
		fx.activate(nodeB)
		time.Sleep(time.Second)
		if got := c.Stats(); got.Connections != 2 || got.Active != 1 {
			t.Errorf("got %+v, want 2 connections and 1 active server", got)
		}
	})
}

// A job that has lost its lock to the second server ends long before the next regular ping.
func TestStatsCountAnIdleOlderServerAsSoonAsANewerOneAppears(t *testing.T) {
	t.Parallel()
	simulate(t, []string{nodeA, nodeB}, func(t *testing.T, fx *fixture) {
		c := fx.client([]string{nodeA, nodeB}, client.WithPing(time.Hour, time.Hour))
		fx.release(fx.acquire(c, "k"))
		time.Sleep(time.Second)
		fx.splitOff(nodeB, fx.generation+10)
		fx.reset(nodeB)
		time.Sleep(time.Second)
		checkEqual(t, "active servers", c.Stats().Active, 2)
	})
}
