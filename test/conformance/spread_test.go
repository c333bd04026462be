//go:build unix

package conformance

import (
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/replicas"
	"github.com/caddylock/caddylock/test/testnode"
)

func TestSpreadWithAReplicaInEachLanguageStaysEven(t *testing.T) {
	effort.SkipUnlessFull(t, "waits for the leases of killed and frozen processes")
	commands := map[string][]string{}
	for _, client := range officialClients {
		commands[client] = new(suite).build(t, client)
	}

	addr := testnode.Listen(t, testnode.Start(t, nil))
	group := &replicas.Group{Name: "outbox", Addrs: []string{addr}, Keys: 16, Lease: 4 * time.Second, Interval: 200 * time.Millisecond}
	defer group.Close()
	settleAfter := func(event, client string, err error) {
		t.Helper()
		var change replicas.Change
		if err == nil {
			change, err = group.Settle(t.Context())
		}
		if err != nil {
			t.Fatalf("after the %s of %s: %v", event, client, err)
		}
		t.Logf("the %s of %s moved %d keys, which had no worker for up to %s", event, client, change.Moves, change.LongestGap)
	}

	members := map[string]*replicas.Replica{}
	start := func(client string) {
		t.Helper()
		r, err := group.Start(client, commands[client])
		if err == nil {
			members[client] = r
			r.Join()
		}
		settleAfter("join", client, err)
	}
	for _, client := range officialClients {
		start(client)
	}

	for _, client := range officialClients {
		settleAfter("leave", client, members[client].Leave())
		members[client].Join()
		settleAfter("return", client, nil)
	}

	for _, client := range effort.Of(officialClients[:1], officialClients) {
		settleAfter("freeze", client, members[client].Freeze())
		settleAfter("thaw", client, members[client].Thaw())
		members[client].Kill()
		settleAfter("kill", client, nil)
		start(client)
	}
}
