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

// FuzzPeer reads bytes as what two peers do that have proved themselves, and lie: they send
// frames, are silent, go and come again, while a client uses the node. Whatever they say,
// the node neither panics nor hangs, and what must be true of its tables is. Once they are
// gone, the node grants, with greater tokens than before and generations left.
func FuzzPeer(f *testing.F) {
	for _, seed := range peerSeeds() {
		f.Add([]byte(seed.script), seed.setting)
	}
	f.Fuzz(func(t *testing.T, script []byte, setting uint8) {
		bubble(t, func(t *testing.T) {
			newImpostors(t, setting).run(script)
		})
	})
}

// impostors are the peers, which take turns, and the client beside them.
type impostors struct {
	host   *host
	events LinkEvents
	links  [2]*wiretap // nil for one that is gone
	turn   int
	client *caller
	// greatest is the greatest token that the client was granted.
	greatest uint64
}

// yonder is the second peer.
const yonder = "yonder:7301"

// wiretap is a link of an impostor's.
type wiretap struct {
	addr   string
	closed atomic.Bool
}

func (w *wiretap) Addr() string { return w.addr }
func (*wiretap) Wake()          {}
func (*wiretap) WakeSoon()      {}
func (*wiretap) Send()          {}
func (*wiretap) Answer()        {}
func (w *wiretap) Close(error)  { w.closed.Store(true) }

// What the bits of a setting mean. Without any the node is active when the peer comes.
const (
	peerFirst    uint8 = 1 << iota // among the peers, so that the node is to give way
	peerIsThere                    // when the node starts
	waitsForPeer                   // before it answers clients
)

// newImpostors starts a node with its peers. The second one comes when it is its turn.
func newImpostors(t *testing.T, setting uint8) *impostors {
	h := newHost(t)
	i := &impostors{host: h}
	world := realWorld()
	world.Links = func(events LinkEvents) Transport {
		i.events = events
		return noLinks{}
	}
	h.replaceNode(world)
	h.options.Sync = setting&waitsForPeer != 0
	h.options.FailbackDelay = h.options.Heartbeat
	env := h.env()
	env.Cluster = clusterOf(here, there, yonder)
	if setting&peerFirst != 0 {
		env.Cluster = clusterOf(there, here, yonder)
	}
	if err := h.node.Start(context.Background(), env); err != nil {
		t.Fatal(err)
	}
	i.client = h.dial()
	if setting&peerIsThere == 0 {
		i.leave()
		i.mustServe()
	}
	i.comeBack(nil)
	i.refuse(yonder)
	return i
}

// leave ends the processes of the peers, as far as the node can tell.
func (i *impostors) leave() {
	for turn, link := range i.links {
		if link != nil {
			i.events.Down(link, errSilent)
			i.links[turn] = nil
		}
	}
	i.refuse(there, yonder)
}

// refuse has the node find out that nobody listens at the addresses.
func (i *impostors) refuse(addrs ...string) {
	for range 3 { // at the start a node does not believe the first refusal
		for _, addr := range addrs {
			i.events.DialFailed(addr, peer.Refused, syscall.ECONNREFUSED)
		}
		time.Sleep(i.host.options.Heartbeat)
	}
	synctest.Wait()
}

// comeBack has the peer whose turn it is make a link, in place of the one it has.
func (i *impostors) comeBack(why error) {
	if old := i.links[i.turn]; old != nil {
		i.events.Down(old, why)
	}
	link := &wiretap{addr: []string{there, yonder}[i.turn]}
	i.links[i.turn] = link
	i.events.Up(link)
	synctest.Wait()
}

// What a byte of a script stands for; any other is one of the lengths of a frame.
const (
	timePasses = 0xff - iota
	linkBreaks
	otherSpeaks
	clientAsks
	longFrame = 0xf0
)

// run plays a script: the length of a frame and the frame, or a byte that says something
// else.
func (i *impostors) run(script []byte) {
	for len(script) > 0 {
		length := int(script[0])
		script = script[1:]
		switch {
		case length == timePasses:
			time.Sleep(i.host.options.Heartbeat)
		case length == linkBreaks:
			i.comeBack(errSilent)
		case length == otherSpeaks:
			if i.turn = 1 - i.turn; i.links[i.turn] == nil {
				i.comeBack(nil)
			}
		case length == clientAsks:
			i.client.send("A 1 1 k\nA 60 try held\nQ k\n")
		default:
			if length >= longFrame && len(script) > 0 {
				length = (length-longFrame)<<8 | int(script[0])
				script = script[1:]
			}
			length = min(length, len(script))
			i.say(script[:length])
			script = script[length:]
		}
		synctest.Wait()
		i.listen()
	}
	i.host.check()
	i.leave()
	i.mustServe()
	i.host.check()
}

// say sends a frame. What the node refuses costs the peer its link, which it makes anew.
func (i *impostors) say(frame []byte) {
	if len(frame) == 0 {
		return // no frame is empty
	}
	link := i.links[i.turn]
	if err := i.events.Frame(link, frame); err != nil || link.closed.Load() {
		i.comeBack(err)
	}
}

// listen takes what the node has to say to the peers.
func (i *impostors) listen() {
	const most, often = 64 << 10, 100
	for _, link := range i.links {
		pulls := 0
		for link != nil && len(i.events.Pull(link, nil, most)) > 0 {
			if pulls++; pulls == often {
				i.host.tb.Fatal("the node sends without an end")
			}
		}
	}
}

// mustServe wants the node to grant a key soon, with a greater token than before.
func (i *impostors) mustServe() {
	i.host.tb.Helper()
	key := fmt.Sprintf("fresh-%d", i.greatest)
	for range 100 {
		i.client.hangUp()
		i.client = i.host.dial()
		i.client.send("A 60 try " + key + "\n")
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
				i.host.tb.Errorf("after token %d comes %d, of generation %d", i.greatest, token, lockcore.TokenGeneration(token))
			}
			i.greatest = token
			return
		}
	}
	i.host.tb.Fatalf("the node does not grant a key although it is alone: %+v", i.host.node.Status())
}

// script is what an impostor does.
type script []byte

func (s script) frame(frame []byte) script {
	s = slices.Clip(s) // scripts share beginnings
	if len(frame) < longFrame {
		s = append(s, byte(len(frame)))
	} else {
		s = append(s, byte(longFrame+len(frame)>>8), byte(len(frame)))
	}
	return append(s, frame...)
}

func (s script) control(m role.Message) script { return s.frame(oplog.AppendControl(nil, m)) }

// then adds bytes that are no frames.
func (s script) then(steps ...byte) script { return append(slices.Clip(s), steps...) }

// beat is a heartbeat of the peer in a role. What a node's clock says in the tests is far
// below its generation.
func beat(r role.Role, change func(*role.Heartbeat)) role.Message {
	h := &role.Heartbeat{Role: r, Generation: lyingGeneration, Peers: []string{here, there, yonder}, Hears: []string{here}, Candidate: true}
	if r == role.Active {
		h.Active = there
	}
	if change != nil {
		change(h)
	}
	return role.Message{Heartbeat: h}
}

// lyingGeneration is the one that the seeds are of.
const lyingGeneration = 1 << 30

// peerSeed is a life of a peer's.
type peerSeed struct {
	script  script
	setting uint8
}

// peerSeeds are lives of peers, honest ones and others.
func peerSeeds() (seeds []peerSeed) {
	add := func(setting uint8, s script) { seeds = append(seeds, peerSeed{s, setting}) }
	owner := &lockcore.Owner{Client: "anna............", Addr: "192.0.2.1:1"}
	held := lockcore.Held{
		Key: []byte("held"), Token: lockcore.Token(lyingGeneration, 1, 7), Owner: owner, Tag: 1, Lease: time.Minute, Left: time.Minute,
	}
	greatest := held
	greatest.Token = math.MaxInt64
	waiting := lockcore.Waiting{Key: held.Key, Owner: owner, Tag: 2, Lease: time.Minute, Left: lockcore.Forever}
	granted := oplog.Entry{Kind: oplog.Granted, Key: []byte("k"), Token: held.Token + 1, Owner: owner, Tag: 3, Lease: time.Second, Remaining: time.Second}
	entries := func(first uint64, entry oplog.Entry) []byte {
		return oplog.AppendEntry(oplog.AppendEntriesHead(nil, lyingGeneration, first), &entry)
	}
	// copied sends a whole copy, with a lock.
	copied := func(s script, number uint64, held *lockcore.Held) script {
		s = s.frame(oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: lyingGeneration, Index: number, LogID: 5}))
		for shard := range numShards {
			part := oplog.AppendSnapshotHead(nil, &oplog.SnapshotFrame{
				Generation: lyingGeneration, Index: number, Shard: shard, First: true, Last: true,
			})
			if shard == shardIndex(held.Key) {
				part = oplog.AppendWaiting(oplog.AppendHeld(part, held), &waiting)
			}
			s = s.frame(part)
		}
		return s
	}

	// It is active, and hands off.
	active := script{}.control(beat(role.Active, nil))
	add(peerFirst|peerIsThere, copied(active, 0, &held).frame(entries(1, granted)).
		control(role.Message{Offer: &role.Offer{ID: 9, Generation: lyingGeneration, Index: 1}}).
		control(role.Message{TakeOver: 9}).then(clientAsks, timePasses))
	add(peerFirst, copied(active, 0, &greatest))
	add(peerIsThere, copied(active, math.MaxUint64, &held).frame(entries(0, granted)).frame(entries(1, granted)))

	// It is active by the word of the other one, and hands off before it says so itself.
	other := script{otherSpeaks}.control(beat(role.Standby, func(h *role.Heartbeat) { h.Active, h.Hears = there, []string{here, there} }))
	add(peerFirst|peerIsThere, copied(other.then(otherSpeaks), 0, &held).
		control(role.Message{Offer: &role.Offer{ID: 9, Generation: lyingGeneration}}).
		control(role.Message{TakeOver: 9}).then(clientAsks))

	// Its copy is ahead when the node is about to be active.
	ahead := func(h *role.Heartbeat) {
		h.Position, h.Answers = oplog.Position{Generation: lyingGeneration, Index: 7}, 1
	}
	fetched := copied(script{}.control(beat(role.Standby, nil)).control(beat(role.Standby, ahead)), 7, &held)
	add(peerIsThere, fetched.frame(oplog.AppendEnd(nil, oplog.EndFrame{Position: oplog.Position{Generation: lyingGeneration, Index: 7}})))

	// It follows the node, which has taken the next generation but one, and gets the role.
	const next = lyingGeneration + 2
	join := oplog.AppendJoin(nil, oplog.JoinFrame{ID: 1, Generation: next})
	first := func(h *role.Heartbeat) { h.Peers = []string{there, here, yonder} }
	follows := script{}.control(beat(role.Standby, first)).then(timePasses).frame(join)
	for _, number := range []uint64{0, 1, math.MaxUint64} {
		ack := oplog.AppendAck(nil, oplog.AckFrame{Generation: next, Index: number, Complete: true})
		s := follows.frame(ack).then(clientAsks, timePasses).frame(ack).control(beat(role.Standby, first)).then(clientAsks, timePasses)
		add(waitsForPeer, s)
		add(peerFirst, s.control(role.Message{Ready: 2}).then(timePasses).control(beat(role.Active, first)))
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
			h.HeldOff = map[string]time.Duration{here: math.MinInt64, there: math.MaxInt64}
		},
		func(h *role.Heartbeat) { h.Role, h.Active, h.Peers = "king", "nowhere:1", nil },
		func(h *role.Heartbeat) { h.Position.Index, h.Position.Generation = math.MaxUint64, lyingGeneration },
	} {
		add(0, script{}.control(beat(role.Standby, lie)).then(timePasses, clientAsks).control(beat(role.Active, lie)).then(timePasses, clientAsks))
	}
	add(0, script{}.control(role.Message{Ask: 1}).control(role.Message{TakeOver: 1}).control(role.Message{Ready: 1}).frame([]byte("C{")).frame([]byte("?")))
	return seeds
}
