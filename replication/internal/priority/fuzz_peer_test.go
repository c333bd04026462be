package priority_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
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
		hosttest.Bubble(t, func(t *testing.T) {
			newPeerFuzzer(t, setting).run(script)
		})
	})
}

// peerFuzzer plays two peers, which take turns, and one client.
type peerFuzzer struct {
	host   *hosttest.Host
	events peer.Handler
	links  [2]*nodetest.Link // nil while the peer is disconnected
	turn   int
	client *hosttest.AsyncCaller
	// greatest is the greatest token that the client was granted.
	greatest uint64
}

// The bits of a setting. If none is set, the node is active before the first peer connects.
const (
	peerFirst       uint8 = 1 << iota // the peer has the higher priority
	peerUp                            // the peer is up when the node starts
	syncReplication                   // replication is synchronous
)

// newPeerFuzzer starts a node and connects the first peer. The second connects on its first turn.
func newPeerFuzzer(t *testing.T, setting uint8) *peerFuzzer {
	h := hosttest.NewHost(t)
	i := &peerFuzzer{host: h}
	world := hosttest.RealWorld()
	world.NewTransport = func(events peer.Handler) engine.Transport {
		i.events = events
		return hosttest.NoLinks{}
	}
	h.ReplaceNode(world)
	h.Options.Sync = setting&syncReplication != 0
	h.Options.FailbackDelay = h.Options.Heartbeat
	settings := h.Settings()
	settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr, hosttest.SecondPeerAddr)
	if setting&peerFirst != 0 {
		settings.Cluster = hosttest.ClusterOf(hosttest.PeerAddr, hosttest.SelfAddr, hosttest.SecondPeerAddr)
	}
	if err := h.Node.Start(context.Background(), settings); err != nil {
		t.Fatal(err)
	}
	i.client = h.ConnectAsync()
	if setting&peerUp == 0 {
		i.killPeers()
		i.mustServe()
	}
	i.reconnect(nil)
	i.refuse(hosttest.SecondPeerAddr)
	return i
}

// killPeers makes both peers appear to have crashed.
func (i *peerFuzzer) killPeers() {
	for turn, link := range i.links {
		if link != nil {
			i.events.Down(link, io.EOF)
			i.links[turn] = nil
		}
	}
	i.refuse(hosttest.PeerAddr, hosttest.SecondPeerAddr)
}

// refuse reports refused dials for addrs.
func (i *peerFuzzer) refuse(addrs ...string) {
	for range 3 { // A starting node ignores the first refusal.
		for _, addr := range addrs {
			i.events.DialFailed(addr, peer.Refused, syscall.ECONNREFUSED)
		}
		time.Sleep(i.host.Options.Heartbeat)
	}
	synctest.Wait()
}

// reconnect replaces the link of the current peer.
func (i *peerFuzzer) reconnect(why error) {
	if old := i.links[i.turn]; old != nil {
		i.events.Down(old, why)
	}
	link := &nodetest.Link{Peer: []string{hosttest.PeerAddr, hosttest.SecondPeerAddr}[i.turn]}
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
			time.Sleep(i.host.Options.Heartbeat)
		case length == linkBreaks:
			i.reconnect(io.EOF)
		case length == switchPeer:
			if i.turn = 1 - i.turn; i.links[i.turn] == nil {
				i.reconnect(nil)
			}
		case length == clientAsks:
			i.client.Write("A 1 1 k\nA 60 try held\nQ k\n")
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
	i.host.Check()
	i.killPeers()
	i.mustServe()
	i.host.Check()
}

// send sends a frame from the current peer and reconnects if the node rejects it.
func (i *peerFuzzer) send(frame []byte) {
	if len(frame) == 0 {
		return // Links never deliver empty frames.
	}
	link := i.links[i.turn]
	if err := i.events.Frame(link, frame); err != nil || link.Closed.Load() {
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
				i.host.TB.Fatal("the node never stops sending")
			}
		}
	}
}

// mustServe fails the test unless the node soon grants a key with a greater token than before.
func (i *peerFuzzer) mustServe() {
	i.host.TB.Helper()
	key := fmt.Sprintf("fresh-%d", i.greatest)
	for range 100 {
		i.client.HangUp()
		i.client = i.host.ConnectAsync()
		i.client.Write("A 60 try " + key + "\n")
		time.Sleep(i.host.Options.FailureTimeout)
		synctest.Wait()
		for _, line := range i.client.Take() {
			if !strings.HasPrefix(line, "A ") {
				continue
			}
			var token uint64
			if _, err := fmt.Sscanf(line, "A %d "+key, &token); err != nil {
				i.host.TB.Fatalf("%q: %v", line, err)
			}
			if token <= i.greatest || lockcore.TokenGeneration(token) >= lockcore.MaxGeneration {
				i.host.TB.Errorf("after token %d: got %d of generation %d, want a greater token and generations left", i.greatest, token, lockcore.TokenGeneration(token))
			}
			i.greatest = token
			return
		}
	}
	i.host.TB.Fatalf("the node is alone but grants no key: %+v", i.host.Node.Status())
}
