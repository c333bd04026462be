package logship

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/quota"
	"github.com/caddylock/caddylock/replication/internal/service"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/test/nodetest"
)

const generation, logID = 5, 7

// node is a sender and a receiver with their shards. It records the calls to their listeners.
type node struct {
	sender   *Sender
	receiver *Receiver
	// source is the receiver's link.
	source *Link
	events []string
}

func newNode() *node {
	e, ledger, log := env.New(env.Real()), new(quota.Ledger), new(oplog.Log)
	e.UpdateOptions(func(o *config.Options) { o.Sync = true })
	ledger.Configure(e.Options())
	set := shards.New(e, service.NewState(), ledger)
	n := &node{
		sender: NewSender(e, log, set, &ledger.Memory, &service.NewState().Gate), receiver: NewReceiver(e, log, set, &ledger.Memory),
		source: newLink("source"),
	}
	n.sender.Listener, n.receiver.Listener = n, n
	n.sender.Configure([]string{"a", "b"})
	return n
}

func newActiveNode() *node {
	n := newNode()
	n.sender.StartLog(generation, logID, oplog.Position{}, true)
	return n
}

func newLink(addr string) *Link { return &Link{Conn: &nodetest.Link{Peer: addr}} }

func (n *node) LinkTo(string) *Link                { return n.source }
func (n *node) FollowerInSync(addr string)         { n.record("%s in sync", addr) }
func (n *node) FollowerLost(addr string, was bool) { n.record("%s lost, was in sync: %t", addr, was) }
func (n *node) CopyAdvanced(first bool)            { n.record("advanced, first: %t", first) }
func (n *node) CopyDiscarded()                     { n.record("discarded") }
func (n *node) FetchEnded(_ string, complete bool) { n.record("fetched, complete: %t", complete) }

func (n *node) record(format string, args ...any) {
	n.events = append(n.events, fmt.Sprintf(format, args...))
}

func (n *node) expectEvents(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(n.events, want) {
		t.Errorf("got events %q, want %q", n.events, want)
	}
	n.events = nil
}

// decide appends an entry to the log.
func (n *node) decide() {
	index := n.sender.log.Last() + 1
	n.sender.log.AppendRaw(oplog.AppendEntry(nil, &oplog.Entry{
		Kind: oplog.Granted, Key: fmt.Append(nil, index), Token: index, Owner: &lockcore.Owner{}, Lease: time.Hour, Remaining: time.Hour,
	}))
}

// pull returns all frames that are ready for a link.
func (n *node) pull(l *Link) [][]byte {
	return slices.Collect(nodetest.Frames(n.sender.Pull(l, nil, 1<<20)))
}

// acknowledge acknowledges everything that was sent on a link.
func (n *node) acknowledge(l *Link) {
	n.sender.HandleAck(l, oplog.AckFrame{Generation: generation, Index: l.follower.reader.Index, Complete: true})
}

// addStandby returns the link to a new standby in sync.
func (n *node) addStandby(addr string) *Link {
	l := newLink(addr)
	n.sender.StartSync(l, oplog.JoinFrame{})
	n.pull(l)
	n.acknowledge(l)
	return l
}
