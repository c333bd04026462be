package session_test

import (
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
)

const helloWithName = "H nightly-sync.web3.7Qe2mVtKx0Yp4LrWc9sNda 1"

func TestWhoNamesLongestStandingHolder(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		named, unnamed := h.Connect(), h.Connect()
		named.Call(helloWithName)
		unnamed.Call("H 7Qe2mVtKx0Yp4LrWc9sNda 1")
		unnamed.Expect("K 0 who k", "W 0 0 0 - k")
		first := named.Acquire("60/*", "k")
		time.Sleep(3 * time.Second)
		second := unnamed.Acquire("60/*", "k")
		time.Sleep(time.Second)
		unnamed.Expect("K#7 0 who k", "W#7 "+first+" 2 4 nightly-sync@web3 k")
		named.Call("R " + first + " k")
		named.Expect("K 0 who k", "W "+second+" 1 1 - k")
	})
}

func TestWhoRanksATokenAmongTheHolders(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		c := hosttest.StartedHost(t).Connect()
		c.Expect("K+rank=7 0 who k", "W+rank=0 0 0 0 - k")
		first, second, third := c.Acquire("2/*", "k"), c.Acquire("60/*", "k"), c.Acquire("60/*", "k")
		for token, rank := range map[string]string{first: "1", second: "2", third: "3", "0": "0", "7": "0"} {
			c.Expect("K#7+rank="+token+" 0 who k", "W#7+rank="+rank+" "+first+" 3 0 - k")
		}
		c.Expect("K 0 who k", "W "+first+" 3 0 - k")

		time.Sleep(2 * time.Second)
		c.Expect("K+rank="+first+" 0 who k", "W+rank=0 "+second+" 2 2 - k")
		c.Call("K 0 can facts details")
		c.Expect("K+rank="+third+" 0 who k", "W+left=58+rank=2 "+second+" 2 2 - k")

		alone := c.Acquire("60", "exclusive")
		c.Expect("K+rank="+alone+" 0 who exclusive", "W+left=60+rank=1 "+alone+" 1 0 - exclusive")
	})
}

func TestWhoNeedsQueryAndIsDeniedQuietly(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, twoTeams())
	h.ConnectAs("onlooker").Expect("K 0 who shared/db", "W 0 0 0 - shared/db")
	for _, identity := range []string{"team-a", "janitor"} {
		h.ConnectAs(identity).Expect("K#1 0 who shared/db", "E#1 K denied shared/db")
		h.ConnectAs(identity).Expect("K#1+rank=7 0 who shared/db", "E#1 K denied shared/db")
	}
	logged, listed, counted := h.Logged("access-denied"), len(h.Node.Denials()), h.Node.Stats().Refused[wire.CodeDenied]
	if logged != 0 || listed != 0 || counted != 0 {
		t.Errorf("%d denials are logged, %d listed and %d counted; want none", logged, listed, counted)
	}
}

func TestLogNamesDisconnectedClient(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	c.Call(helloWithName)
	c.Call("please")
	if got := h.Logs.FilterField(zap.String("client_name", "nightly-sync@web3")).Len(); got != 1 {
		t.Errorf("%d log lines have the client's name, want 1", got)
	}
}
