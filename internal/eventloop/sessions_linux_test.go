package eventloop_test

import (
	"crypto/tls"
	"fmt"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

// startNode returns a function that connects a client to a new node.
func startNode(t *testing.T, journal replication.JournalMode) (connect func(secure bool) *nodetest.Caller) {
	node := testnode.Start(t, func(s *replication.Settings) {
		s.Options.Journal = journal
		s.Journal = new(memdisk.Dir)
	})
	var served sync.WaitGroup
	t.Cleanup(func() {
		nodetest.Await(t, "the sessions have ended", served.Wait)
		if err := node.CheckIdle(); err != nil {
			t.Error(err)
		}
	})
	return func(secure bool) *nodetest.Caller {
		var client, server net.Conn
		if secure {
			server, client = eventloop.TLSPair(t, tls.VersionTLS13)
		} else {
			client, server = nodetest.TCPPair(t)
		}
		served.Go(func() { _ = node.Serve(server) })
		return nodetest.NewCaller(t, client)
	}
}

// sharedKey checks the grants of one key.
type sharedKey struct {
	name      string
	held      atomic.Bool
	lastToken atomic.Uint64
}

// use acquires and releases the key, with pings in between.
func (k *sharedKey) use(t *testing.T, c *nodetest.Caller) {
	token := nodetest.TokenOf(t, c.Call("A 600 0 "+k.name))
	number, err := strconv.ParseUint(token, 10, 64)
	if held, last := k.held.Swap(true), k.lastToken.Swap(number); err != nil || held || number <= last {
		t.Errorf("%s: got the token %q after %d, and another client holds the key: %v", k.name, token, last, held)
	}
	c.Expect("P", "P")
	k.held.Store(false)
	release := "R " + token + " " + k.name
	c.Send(release, "P")
	if first, second := c.Receive(), c.Receive(); first != release || second != "P" {
		t.Errorf("got %q and %q, want %q and a pong", first, second, release)
	}
}

func TestSessionsExcludeEachOtherWhileTheirSocketsMove(t *testing.T) {
	eventloop.KeepMoving(t)
	for _, journal := range []replication.JournalMode{replication.JournalOn, replication.JournalFsync} {
		t.Run(journal.String(), func(t *testing.T) {
			connect := startNode(t, journal)
			keys := make([]sharedKey, 4)
			for i := range keys {
				keys[i].name = fmt.Sprint("key-", i)
			}
			var clients sync.WaitGroup
			for i := range 16 {
				c := connect(i%4 == 0)
				clients.Go(func() {
					for round := 0; round < 60 && !t.Failed(); round++ {
						keys[(i+round)%len(keys)].use(t, c)
					}
				})
			}
			clients.Wait()
		})
	}
}
