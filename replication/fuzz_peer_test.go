package replication

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// FuzzPeer interprets its input as the actions of two authenticated but misbehaving peers. They
// send frames, fall silent and reconnect while a client uses the node. The node must not panic,
// hang or break an invariant. Once the peers are gone, it must grant greater tokens than before and
// have generations left.
func FuzzPeer(f *testing.F) {
	for _, seed := range peerSeeds() {
		f.Add([]byte(seed.script), seed.setting)
	}
	f.Fuzz(func(t *testing.T, script []byte, setting uint8) {
		bubble(t, func(t *testing.T) {
			newPeerFuzzer(t, setting).run(script)
		})
	})
}

// peerFuzzer plays two peers, which take turns, and one client.
type peerFuzzer struct {
	host   *host
	events LinkEvents
	links  [2]*fuzzLink // nil while the peer is disconnected
	turn   int
	client *asyncCaller
	// greatest is the greatest token that the client was granted.
	greatest uint64
}

const secondPeerAddr = "yonder:7301"

// fuzzLink records whether the node has closed it.
type fuzzLink struct {
	addr   string
	closed atomic.Bool
}

func (w *fuzzLink) Addr() string { return w.addr }
func (*fuzzLink) Wake()          {}
func (*fuzzLink) WakeSoon()      {}
func (*fuzzLink) Send()          {}
func (*fuzzLink) Answer()        {}
func (w *fuzzLink) Close(error)  { w.closed.Store(true) }

// The bits of a setting. If none is set, the node is active before the first peer connects.
const (
	peerFirst       uint8 = 1 << iota // the peer has the higher priority
	peerUp                            // the peer is up when the node starts
	syncReplication                   // replication is synchronous
)

// newPeerFuzzer starts a node and connects the first peer. The second connects on its first turn.
func newPeerFuzzer(t *testing.T, setting uint8) *peerFuzzer {
	h := newHost(t)
	i := &peerFuzzer{host: h}
	world := realWorld()
	world.Links = func(events LinkEvents) Transport {
		i.events = events
		return noLinks{}
	}
	h.replaceNode(world)
	h.options.Sync = setting&syncReplication != 0
	h.options.FailbackDelay = h.options.Heartbeat
	env := h.env()
	env.Cluster = clusterOf(selfAddr, peerAddr, secondPeerAddr)
	if setting&peerFirst != 0 {
		env.Cluster = clusterOf(peerAddr, selfAddr, secondPeerAddr)
	}
	if err := h.node.Start(context.Background(), env); err != nil {
		t.Fatal(err)
	}
	i.client = h.connectAsync()
	if setting&peerUp == 0 {
		i.killPeers()
		i.mustServe()
	}
	i.reconnect(nil)
	i.refuse(secondPeerAddr)
	return i
}

// killPeers makes both peers appear to have crashed.
func (i *peerFuzzer) killPeers() {
	for turn, link := range i.links {
		if link != nil {
			i.events.Down(link, errSilent)
			i.links[turn] = nil
		}
	}
	i.refuse(peerAddr, secondPeerAddr)
}

// refuse reports refused dials for addrs.
func (i *peerFuzzer) refuse(addrs ...string) {
	for range 3 { // A starting node ignores the first refusal.
		for _, addr := range addrs {
			i.events.DialFailed(addr, peer.Refused, syscall.ECONNREFUSED)
		}
		time.Sleep(i.host.options.Heartbeat)
	}
	synctest.Wait()
}

// reconnect replaces the link of the current peer.
func (i *peerFuzzer) reconnect(why error) {
	if old := i.links[i.turn]; old != nil {
		i.events.Down(old, why)
	}
	link := &fuzzLink{addr: []string{peerAddr, secondPeerAddr}[i.turn]}
	i.links[i.turn] = link
	i.events.Up(link)
	synctest.Wait()
}

// The commands of a script. Any other byte starts the length of a frame.
const (
	timePasses = 0xff - iota
	linkBreaks
	switchPeer
	clientAsks
	longFrame = 0xf0
)

// run plays a script, which is a sequence of commands and length-prefixed frames.
func (i *peerFuzzer) run(script []byte) {
	for len(script) > 0 {
		length := int(script[0])
		script = script[1:]
		switch {
		case length == timePasses:
			time.Sleep(i.host.options.Heartbeat)
		case length == linkBreaks:
			i.reconnect(errSilent)
		case length == switchPeer:
			if i.turn = 1 - i.turn; i.links[i.turn] == nil {
				i.reconnect(nil)
			}
		case length == clientAsks:
			i.client.write("A 1 1 k\nA 60 try held\nQ k\n")
		default:
			if length >= longFrame && len(script) > 0 {
				length = (length-longFrame)<<8 | int(script[0])
				script = script[1:]
			}
			length = min(length, len(script))
			i.send(script[:length])
			script = script[length:]
		}
		synctest.Wait()
		i.drain()
	}
	i.host.check()
	i.killPeers()
	i.mustServe()
	i.host.check()
}

// send sends a frame from the current peer and reconnects if the node rejects it.
func (i *peerFuzzer) send(frame []byte) {
	if len(frame) == 0 {
		return // Links never deliver empty frames.
	}
	link := i.links[i.turn]
	if err := i.events.Frame(link, frame); err != nil || link.closed.Load() {
		i.reconnect(err)
	}
}

// drain discards the frames that the node has for its peers.
func (i *peerFuzzer) drain() {
	const most, often = 64 << 10, 100
	for _, link := range i.links {
		pulls := 0
		for link != nil && len(i.events.Pull(link, nil, most)) > 0 {
			if pulls++; pulls == often {
				i.host.tb.Fatal("the node never stops sending")
			}
		}
	}
}

// mustServe fails the test unless the node soon grants a key with a greater token than before.
func (i *peerFuzzer) mustServe() {
	i.host.tb.Helper()
	key := fmt.Sprintf("fresh-%d", i.greatest)
	for range 100 {
		i.client.hangUp()
		i.client = i.host.connectAsync()
		i.client.write("A 60 try " + key + "\n")
		time.Sleep(i.host.options.FailureTimeout)
		synctest.Wait()
		for _, line := range i.client.take() {
			if !strings.HasPrefix(line, "A ") {
				continue
			}
			var token uint64
			if _, err := fmt.Sscanf(line, "A %d "+key, &token); err != nil {
				i.host.tb.Fatalf("%q: %v", line, err)
			}
			if token <= i.greatest || lockcore.TokenGeneration(token) >= lockcore.MaxGeneration {
				i.host.tb.Errorf("after token %d: got %d of generation %d, want a greater token and generations left", i.greatest, token, lockcore.TokenGeneration(token))
			}
			i.greatest = token
			return
		}
	}
	i.host.tb.Fatalf("the node is alone but grants no key: %+v", i.host.node.Status())
}

// script is an input for peerFuzzer.run.
type script []byte

func (s script) frame(frame []byte) script {
	s = slices.Clip(s) // Scripts share prefixes.
	if len(frame) < longFrame {
		s = append(s, byte(len(frame)))
	} else {
		s = append(s, byte(longFrame+len(frame)>>8), byte(len(frame)))
	}
	return append(s, frame...)
}

func (s script) control(m role.Message) script { return s.frame(oplog.AppendControl(nil, m)) }

// then appends commands.
func (s script) then(steps ...byte) script { return append(slices.Clip(s), steps...) }

// heartbeat returns a heartbeat of the peer in role r.
func heartbeat(r role.Role, change func(*role.Heartbeat)) role.Message {
	h := &role.Heartbeat{Role: r, Generation: seedGeneration, Peers: []string{selfAddr, peerAddr, secondPeerAddr}, Hears: []string{selfAddr}, Candidate: true}
	if r == role.Active {
		h.Active = peerAddr
	}
	if change != nil {
		change(h)
	}
	return role.Message{Heartbeat: h}
}

// seedGeneration is the peers' generation in the seeds. It is far ahead of a bubble's clock.
const seedGeneration = 1 << 30

type peerSeed struct {
	script  script
	setting uint8
}

// peerSeeds are lives of peers, honest ones and others.
func peerSeeds() (seeds []peerSeed) {
	add := func(setting uint8, s script) { seeds = append(seeds, peerSeed{s, setting}) }
	owner := &lockcore.Owner{Client: "anna............", Addr: "192.0.2.1:1"}
	held := lockcore.Held{
		Key: []byte("held"), Token: lockcore.Token(seedGeneration, 1, 7), Owner: owner, Tag: 1, Lease: time.Minute, Left: time.Minute,
	}
	greatest := held
	greatest.Token = math.MaxInt64
	waiting := lockcore.Waiting{Key: held.Key, Owner: owner, Tag: 2, Lease: time.Minute, Left: lockcore.Forever}
	granted := oplog.Entry{Kind: oplog.Granted, Key: []byte("k"), Token: held.Token + 1, Owner: owner, Tag: 3, Lease: time.Second, Remaining: time.Second}
	entries := func(first uint64, entry oplog.Entry) []byte {
		return oplog.AppendEntry(oplog.AppendEntriesHead(nil, seedGeneration, first), &entry)
	}
	// copied sends a whole copy, with a lock.
	copied := func(s script, number uint64, held *lockcore.Held) script {
		s = s.frame(oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: seedGeneration, Index: number, LogID: 5}))
		for shard := range numShards {
			part := oplog.AppendSnapshotHead(nil, &oplog.SnapshotFrame{
				Generation: seedGeneration, Index: number, Shard: shard, First: true, Last: true,
			})
			if shard == shardIndex(held.Key) {
				part = oplog.AppendWaiting(oplog.AppendHeld(part, held), &waiting)
			}
			s = s.frame(part)
		}
		return s
	}

	// It is active, and hands off.
	active := script{}.control(heartbeat(role.Active, nil))
	add(peerFirst|peerUp, copied(active, 0, &held).frame(entries(1, granted)).
		control(role.Message{Offer: &role.Offer{ID: 9, Generation: seedGeneration, Index: 1}}).
		control(role.Message{TakeOver: 9}).then(clientAsks, timePasses))
	add(peerFirst, copied(active, 0, &greatest))
	add(peerUp, copied(active, math.MaxUint64, &held).frame(entries(0, granted)).frame(entries(1, granted)))

	// It is active by the word of the other one, and hands off before it says so itself.
	other := script{switchPeer}.control(heartbeat(role.Standby, func(h *role.Heartbeat) { h.Active, h.Hears = peerAddr, []string{selfAddr, peerAddr} }))
	add(peerFirst|peerUp, copied(other.then(switchPeer), 0, &held).
		control(role.Message{Offer: &role.Offer{ID: 9, Generation: seedGeneration}}).
		control(role.Message{TakeOver: 9}).then(clientAsks))

	// Its copy is ahead when the node is about to be active.
	ahead := func(h *role.Heartbeat) {
		h.Position, h.Answers = oplog.Position{Generation: seedGeneration, Index: 7}, 1
	}
	fetched := copied(script{}.control(heartbeat(role.Standby, nil)).control(heartbeat(role.Standby, ahead)), 7, &held)
	add(peerUp, fetched.frame(oplog.AppendEnd(nil, oplog.EndFrame{Position: oplog.Position{Generation: seedGeneration, Index: 7}})))

	// It follows the node, which has taken the next generation but one, and gets the role.
	const next = seedGeneration + 2
	join := oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: next})
	first := func(h *role.Heartbeat) { h.Peers = []string{peerAddr, selfAddr, secondPeerAddr} }
	follows := script{}.control(heartbeat(role.Standby, first)).then(timePasses).frame(join)
	for _, number := range []uint64{0, 1, math.MaxUint64} {
		ack := oplog.AppendAck(nil, oplog.AckFrame{Generation: next, Index: number, Complete: true})
		s := follows.frame(ack).then(clientAsks, timePasses).frame(ack).control(heartbeat(role.Standby, first)).then(clientAsks, timePasses)
		add(syncReplication, s)
		add(peerFirst, s.control(role.Message{Ready: 2}).then(timePasses).control(heartbeat(role.Active, first)))
	}

	// It was active beside the node.
	for _, held := range []*lockcore.Held{&held, &greatest} {
		add(0, active.then(timePasses).frame(oplog.AppendHeld([]byte{byte(oplog.Grants)}, held)).frame(join))
	}

	// What it says of itself cannot be.
	for _, lie := range []func(*role.Heartbeat){
		func(h *role.Heartbeat) { h.Generation, h.Seen = math.MaxUint64, math.MaxUint64 },
		func(h *role.Heartbeat) { h.Timeout = 1 },
		func(h *role.Heartbeat) {
			h.HeldOff = map[string]time.Duration{selfAddr: math.MinInt64, peerAddr: math.MaxInt64}
		},
		func(h *role.Heartbeat) { h.Role, h.Active, h.Peers = "king", "nowhere:1", nil },
		func(h *role.Heartbeat) { h.Position.Index, h.Position.Generation = math.MaxUint64, seedGeneration },
	} {
		add(0, script{}.control(heartbeat(role.Standby, lie)).then(timePasses, clientAsks).control(heartbeat(role.Active, lie)).then(timePasses, clientAsks))
	}
	add(0, script{}.control(role.Message{Ask: 1}).control(role.Message{TakeOver: 1}).control(role.Message{Ready: 1}).frame([]byte("C{")).frame([]byte("?")))
	return seeds
}
