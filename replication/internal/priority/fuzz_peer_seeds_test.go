package priority_test

import (
	"math"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/oplog"
	"github.com/caddylock/caddylock/replication/internal/shards"
	"github.com/caddylock/caddylock/replication/role"
)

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
	h := &role.Heartbeat{Role: r, Generation: seedGeneration, Peers: []string{hosttest.SelfAddr, hosttest.PeerAddr, hosttest.SecondPeerAddr}, Hears: []string{hosttest.SelfAddr}, Candidate: true}
	if r == role.Active {
		h.Active = hosttest.PeerAddr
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

// peerSeeds returns scripts of correct and of misbehaving peers.
func peerSeeds() []peerSeed {
	return slices.Concat(activePeerSeeds(), fetchSeeds(), standbyPeerSeeds(), rivalSeeds(), invalidMessageSeeds())
}

var (
	seedOwner = &lockcore.Owner{Client: "anna............", Addr: "192.0.2.1:1"}
	seedToken = lockcore.Token(seedGeneration, 1, 7)
	// seedJoin asks for the generation that the node takes after it has seen seedGeneration.
	seedJoin = oplog.JoinFrame{ID: 1, Generation: seedGeneration + 2}
)

func seedLock(token uint64) *lockcore.Held {
	return &lockcore.Held{Key: []byte("held"), Token: token, Owner: seedOwner, Tag: 1, Lease: time.Minute, Left: time.Minute}
}

// snapshot appends a complete copy with one lock and one waiter.
func (s script) snapshot(index, token uint64) script {
	held := seedLock(token)
	waiting := lockcore.Waiting{Key: held.Key, Owner: seedOwner, Tag: 2, Lease: time.Minute, Left: lockcore.Forever}
	s = s.frame(oplog.AppendBegin(nil, oplog.BeginFrame{ID: 1, Generation: seedGeneration, Index: index, LogID: 5}))
	home := replication.NewNode().Parts().Shards.Of(held.Key).Index()
	for shard := range shards.Count {
		chunk := oplog.AppendSnapshotHead(nil, &oplog.SnapshotFrame{
			Generation: seedGeneration, Index: index, Shard: shard, First: true, Last: true,
		})
		if shard == home {
			chunk = oplog.AppendWaiting(oplog.AppendHeld(chunk, held), &waiting)
		}
		s = s.frame(chunk)
	}
	return s
}

// grant appends one log entry.
func (s script) grant(index uint64) script {
	return s.frame(oplog.AppendEntry(oplog.AppendEntriesHead(nil, seedGeneration, index), &oplog.Entry{
		Kind: oplog.Granted, Key: []byte("k"), Token: seedToken + 1, Owner: seedOwner, Tag: 3, Lease: time.Second, Remaining: time.Second,
	}))
}

// handoff appends a handoff to the node.
func (s script) handoff(index uint64) script {
	offer := &role.Offer{ID: 9, Generation: seedGeneration, Index: index}
	return s.control(role.Message{Offer: offer}).control(role.Message{TakeOver: offer.ID})
}

// activePeerSeeds make the node a standby of the peer.
func activePeerSeeds() []peerSeed {
	active := script{}.control(heartbeat(role.Active, nil))
	// Only the second peer reports that the first one is active.
	reported := script{switchPeer}.control(heartbeat(role.Standby, func(h *role.Heartbeat) {
		h.Active, h.Hears = hosttest.PeerAddr, []string{hosttest.SelfAddr, hosttest.PeerAddr}
	})).then(switchPeer)
	return []peerSeed{
		{active.snapshot(0, seedToken).grant(1).handoff(1).then(clientAsks, timePasses), peerFirst | peerUp},
		{active.snapshot(0, math.MaxInt64), peerFirst},
		{active.snapshot(math.MaxUint64, seedToken).grant(0).grant(1), peerUp},
		{reported.snapshot(0, seedToken).handoff(0).then(clientAsks), peerFirst | peerUp},
	}
}

// fetchSeeds offer a more recent copy when the node is about to become active.
func fetchSeeds() []peerSeed {
	position := oplog.Position{Generation: seedGeneration, Index: 7}
	ahead := heartbeat(role.Standby, func(h *role.Heartbeat) { h.Position, h.Answers = position, 1 })
	s := script{}.control(heartbeat(role.Standby, nil)).control(ahead).snapshot(position.Index, seedToken)
	return []peerSeed{{s.frame(oplog.AppendEnd(nil, oplog.EndFrame{Position: position})), peerUp}}
}

// standbyPeerSeeds let the peer follow the node and accept a failback.
func standbyPeerSeeds() (seeds []peerSeed) {
	first := func(h *role.Heartbeat) {
		h.Peers = []string{hosttest.PeerAddr, hosttest.SelfAddr, hosttest.SecondPeerAddr}
	}
	joined := script{}.control(heartbeat(role.Standby, first)).then(timePasses).frame(oplog.AppendJoin(nil, seedJoin))
	for _, index := range []uint64{0, 1, math.MaxUint64} {
		ack := oplog.AppendAck(nil, oplog.AckFrame{Generation: seedJoin.Generation, Index: index, Complete: true})
		s := joined.frame(ack).then(clientAsks, timePasses).frame(ack).control(heartbeat(role.Standby, first)).then(clientAsks, timePasses)
		failback := s.control(role.Message{Ready: 2}).then(timePasses).control(heartbeat(role.Active, first))
		seeds = append(seeds, peerSeed{s, syncReplication}, peerSeed{failback, peerFirst})
	}
	return seeds
}

// rivalSeeds send the grants of a peer that was active at the same time as the node.
func rivalSeeds() (seeds []peerSeed) {
	active := script{}.control(heartbeat(role.Active, nil)).then(timePasses)
	for _, token := range []uint64{seedToken, math.MaxInt64} {
		grants := oplog.AppendHeld([]byte{byte(oplog.Grants)}, seedLock(token))
		seeds = append(seeds, peerSeed{script: active.frame(grants).frame(oplog.AppendJoin(nil, seedJoin))})
	}
	return seeds
}

// invalidMessageSeeds send impossible heartbeats, unsolicited messages and malformed frames.
func invalidMessageSeeds() (seeds []peerSeed) {
	for _, lie := range []func(*role.Heartbeat){
		func(h *role.Heartbeat) { h.Generation, h.Seen = math.MaxUint64, math.MaxUint64 },
		func(h *role.Heartbeat) { h.Timeout = 1 },
		func(h *role.Heartbeat) {
			h.HeldOff = map[string]time.Duration{hosttest.SelfAddr: math.MinInt64, hosttest.PeerAddr: math.MaxInt64}
		},
		func(h *role.Heartbeat) { h.Role, h.Active, h.Peers = "king", "nowhere:1", nil },
		func(h *role.Heartbeat) { h.Position.Index, h.Position.Generation = math.MaxUint64, seedGeneration },
	} {
		s := script{}.control(heartbeat(role.Standby, lie)).then(timePasses, clientAsks)
		seeds = append(seeds, peerSeed{script: s.control(heartbeat(role.Active, lie)).then(timePasses, clientAsks)})
	}
	unsolicited := script{}.control(role.Message{Ask: 1}).control(role.Message{TakeOver: 1}).control(role.Message{Ready: 1})
	return append(seeds, peerSeed{script: unsolicited.frame([]byte("C{")).frame([]byte("?"))})
}
