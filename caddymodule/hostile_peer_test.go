package caddymodule

import (
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	frames "github.com/caddylock/caddylock/replication/oplog"
	"github.com/caddylock/caddylock/replication/peer"
	"github.com/caddylock/caddylock/replication/role"
)

// liar is a peer that knows the secret, says that it is a standby, and then one of its lies.
type liar struct {
	lies [][]byte

	mu sync.Mutex
	// told are the links on which it has lied.
	told map[*peer.Link]bool
}

func (*liar) Up(*peer.Link)                          {}
func (*liar) Frame(*peer.Link, []byte) error         { return nil }
func (*liar) Down(*peer.Link, error)                 {}
func (*liar) DialFailed(string, peer.Failure, error) {}

func (l *liar) Pull(link *peer.Link, buf []byte, _ int) []byte {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.told[link] {
		return buf
	}
	lie := l.lies[len(l.told)%len(l.lies)]
	l.told[link] = true
	buf = peer.AppendFrame(buf, frames.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{Role: role.Standby, Candidate: true}}))
	return append(buf, lie...)
}

func (l *liar) count() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.told)
}

// length is how a frame begins that says it has so many bytes.
func length(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }

// A peer that has proved itself and lies loses its link, each time, and nobody else anything.
func TestProcessWithstandsAPeerThatLies(t *testing.T) {
	h, other := newHome(t), newHome(t)
	config := clusterNode(h, h.addr, secretText, h.addr, other.addr)
	p := h.serve(strings.Replace(config, "advertise", "heartbeat 50ms\nfailure_timeout 1s\nadvertise", 1))
	client := speak(t, h.addr)
	token := client.acquire("held", "3600")
	before := p.memory()

	held := lockcore.Held{Key: []byte("held"), Token: 1<<63 - 1, Owner: new(lockcore.Owner), Lease: time.Hour, Left: time.Hour}
	lies := [][]byte{
		length(0),
		length(1<<32 - 1),
		length(peer.MaxFrame), // and then nothing
		append(length(peer.MaxFrame), make([]byte, peer.MaxFrame)...),
		peer.AppendFrame(nil, frames.AppendControl(nil, role.Message{Heartbeat: &role.Heartbeat{Peers: make([]string, 1<<20)}})),
		peer.AppendFrame(nil, frames.AppendHeld([]byte{byte(frames.Grants)}, &held)),
		peer.AppendFrame(nil, frames.AppendJoin(nil, frames.JoinFrame{Generation: 1 << 40})),
	}
	l := &liar{lies: lies, told: make(map[*peer.Link]bool)}
	links := peer.New(l)
	defer links.Close()
	links.Configure(peer.Config{Self: other.addr, Peers: []string{h.addr}, Secrets: []string{secretText}, Redial: time.Millisecond})
	eventually(t, func() error {
		wantLocks(client)
		if told := l.count(); told <= 3*len(lies) {
			return fmt.Errorf("after %d lies a peer still has its link", told)
		}
		return nil
	})
	client.wantHeld("held", token)
	if grown := p.memory() - before; grown > 100<<20 && !raceDetector {
		t.Errorf("the process has grown by %d MB", grown>>20)
	}
	const says = "a peer sends what no node of this release would"
	if lines := strings.Count(p.output(), says); lines < 1 || lines > 2 { // two if it takes more than a minute
		t.Errorf("the log says %d times: %s", lines, says)
	}
}
