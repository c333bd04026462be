package caddymodule

import (
	"encoding/binary"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// Frames of peer protocol 1.
const (
	standbyHeartbeat = `C{"Heartbeat":{"Role":"standby","Candidate":true}}`
	// greatestGrant says that the key "held" has the greatest token for an hour.
	greatestGrant = "G\x01\x04held\x00\x00\x00\xff\xff\xff\xff\xff\xff\xff\xff\x7f\x80\xc0\xe2\x85\xe3h\x80\xc0\xe2\x85\xe3h\x00"
	// futureJoin asks to follow generation 2^40.
	futureJoin = "J\x00\x80\x80\x80\x80\x80 \x00\x00\x00\x00\x00\x00"
)

// faultyPeer authenticates, announces itself as a standby, and sends one bad frame on each link.
type faultyPeer struct {
	badFrames [][]byte

	mu sync.Mutex
	// used holds the links that have had their bad frame.
	used map[peer.Conn]bool
}

func (*faultyPeer) Up(peer.Conn)                           {}
func (*faultyPeer) Frame(peer.Conn, []byte) error          { return nil }
func (*faultyPeer) Down(peer.Conn, error)                  {}
func (*faultyPeer) DialFailed(string, peer.Failure, error) {}

func (fp *faultyPeer) Pull(link peer.Conn, buf []byte, _ int) []byte {
	fp.mu.Lock()
	defer fp.mu.Unlock()
	if fp.used[link] {
		return buf
	}
	frame := fp.badFrames[len(fp.used)%len(fp.badFrames)]
	fp.used[link] = true
	buf = peer.AppendFrame(buf, []byte(standbyHeartbeat))
	return append(buf, frame...)
}

func (fp *faultyPeer) count() int {
	fp.mu.Lock()
	defer fp.mu.Unlock()
	return len(fp.used)
}

// frameHeader returns the length prefix of a frame of n bytes.
func frameHeader(n uint32) []byte { return binary.BigEndian.AppendUint32(nil, n) }

// Each bad frame closes the peer's link and does not affect clients.
func TestProcessSurvivesMalformedPeerFrames(t *testing.T) {
	t.Parallel()
	h, other := newHome(t), newHome(t)
	config := clusterNode(h, h.addr, secretText, h.addr, other.addr)
	p := h.serve(strings.Replace(config, "advertise", "heartbeat 50ms\nfailure_timeout 1s\nadvertise", 1))
	client := nodetest.Dial(t, h.addr)
	token := client.Acquire("3600", "held")
	before := p.memory()

	badFrames := [][]byte{
		frameHeader(0),
		frameHeader(1<<32 - 1),
		frameHeader(peer.MaxFrame), // and then nothing
		append(frameHeader(peer.MaxFrame), make([]byte, peer.MaxFrame)...),
		peer.AppendFrame(nil, []byte(`C{"Heartbeat":{"Peers":[""`+strings.Repeat(`,""`, 1<<20)+`]}}`)),
		peer.AppendFrame(nil, []byte(greatestGrant)),
		peer.AppendFrame(nil, []byte(futureJoin)),
	}
	fp := &faultyPeer{badFrames: badFrames, used: make(map[peer.Conn]bool)}
	links := peer.New(fp)
	defer links.Close()
	links.Configure(peer.Config{Self: other.addr, Peers: []string{h.addr}, Secrets: []string{secretText}, Redial: time.Millisecond})
	poll.UntilNil(t, func() error {
		wantLocks(client)
		if links := fp.count(); links <= 3*len(badFrames) {
			return fmt.Errorf("the link is still open after bad frame %d", links)
		}
		return nil
	})
	client.ExpectHolder(token, "held")
	if grown := p.memory() - before; grown > 100<<20 && !raceDetector {
		t.Errorf("the process grew by %d MB, want at most 100", grown>>20)
	}
	const event = `"event":"peer-malformed"`
	if lines := strings.Count(p.Log(), event); lines < 1 || lines > 2 { // two if it takes more than a minute
		t.Errorf("got %d log lines with %s, want 1 or 2", lines, event)
	}
}
