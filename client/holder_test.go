package client_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func TestFailedAcquireNamesTheHolder(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		owner := fx.client([]string{nodeA}, client.WithName("nightly sync"))
		lock := fx.acquire(owner, "k")
		checkEqual(t, "lookups after a grant", len(fx.requests(wire.OpWho)), 0)
		phrase := "held by " + wire.DisplayName(owner.Name()) + " for 4 min"
		_, err := c.Acquire(t.Context(), "k", client.WithWait(4*time.Minute))
		checkSays(t, err, `acquire "k": not granted within the wait: `+phrase)
		_, err = c.TryAcquire(t.Context(), "k")
		checkEqual(t, "message", err.Error(), `acquire "k": `+phrase)
		checkSays(t, err, "held by nightly-sync")
		checkEqual(t, "wrapped error", errors.Unwrap(err), client.ErrTimeout)

		want := client.Holder{Name: owner.Name(), Token: lock.Token(), Holders: 1, Age: 4 * time.Minute}
		held, _ := errors.AsType[*client.HeldError](err)
		checkEqual(t, "error", *held, client.HeldError{Key: "k", Holder: want})
		for key, want := range map[string]client.Holder{"k": want, "free": {}} {
			got, err := c.Holder(t.Context(), key)
			checkIs(t, err, nil)
			checkEqual(t, "holder", got, want)
		}
	})
}

func TestLookupNeverChangesTheOutcome(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		lookup          response
		deadline, takes time.Duration
	}{
		"denied":        {denied, time.Hour, 0},
		"not ready":     {notReady, time.Hour, 0},
		"redirected":    {redirecting(nodeB), time.Hour, 0},
		"reset":         {resetAfter, time.Hour, 0},
		"late":          {withAction(action{delay: time.Second}), time.Hour, 500 * time.Millisecond},
		"near deadline": {ignored, 100 * time.Millisecond, 90 * time.Millisecond},
	} {
		t.Run(name, func(t *testing.T) {
			withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
				fx.hold("k", 5*time.Second)
				fx.intercept("", sequence(wire.OpWho, tc.lookup))
				time.Sleep(time.Second)
				start := time.Now()
				_, err := c.TryAcquire(fx.timeout(tc.deadline), "k")
				checkIs(t, err, client.ErrHeld, client.ErrTimeout)
				checkEqual(t, "message", err.Error(), `acquire "k": the key is held`)
				checkEqual(t, "time", time.Since(start), tc.takes)
				checkEqual(t, "lookups", len(fx.requests(wire.OpWho)), 1)
				checkEqual(t, "refusals", c.Stats().Refused, 0)
				time.Sleep(5 * time.Second)
				checkEqual(t, "reconnected", c.Stats().Connects > 2, name == "reset")
			})
		})
	}
}

func TestLookupCanBeTurnedOff(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		fx.hold("k", time.Hour)
		defer fx.free("k")
		_, err := c.Acquire(t.Context(), "k", client.WithWait(time.Second), client.WithoutHolderLookup())
		checkEqual(t, "message", err.Error(), `acquire "k": not granted within the wait`)
		checkEqual(t, "lookups", len(fx.requests(wire.OpWho)), 0)
	})
}

func TestHolderReadsAsAPhrase(t *testing.T) {
	t.Parallel()
	checkEqual(t, "no holder", client.Holder{}.String(), "free")
	for age, want := range map[time.Duration]string{
		time.Second - 1: "less than 1 s", time.Second: "1 s",
		2*time.Minute - 1: "119 s", 2 * time.Minute: "2 min",
		2*time.Hour - 1: "119 min", 2 * time.Hour: "2 h",
		48*time.Hour - 1: "47 h", 48 * time.Hour: "2 days",
	} {
		got := client.Holder{Name: "sync@web3", Holders: 3, Age: age}.String()
		checkEqual(t, "phrase", got, "held by sync on web3 for "+want+", and by 2 more")
	}
}

func TestClientIsNamedAfterProgramAndHost(t *testing.T) {
	withClient(t, func(t *testing.T, fx *fixture, c *client.Client) {
		host, _ := os.Hostname()
		program := strings.TrimSuffix(filepath.Base(os.Args[0]), ".exe")
		checkEqual(t, "name", c.Name(), wire.ClientName(wire.ClientID(program, host, strings.Repeat("x", 22))))
		fx.timeQuery(fx.client([]string{nodeA}, client.WithName(strings.Repeat("LÖNG\n", 50))))
		for _, name := range []string{"", " ", "---", "⚠\ufe0f"} {
			_, err := newClient(t, []string{nodeA}, client.WithDialer(fx.dial), client.WithName(name))
			checkSays(t, err, "must contain a letter or digit")
		}
	})
}
