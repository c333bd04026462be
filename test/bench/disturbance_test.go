package bench

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/test/bench/internal/procstat"
)

// A disturbance misuses a server until ctx ends, and calls ready once its connections are set up.
// It takes one step per millisecond, because at full speed the benchmark would only measure how two
// processes share a core.
type disturbance func(ctx context.Context, addr string, ready func()) (tally, error)

// tally holds the counters of a disturbance, by unit.
type tally map[string]int

const (
	// The limits on the number of connections, by kind of disturbance.
	maxSilentConns    = 10_000
	maxStuckConns     = 200
	maxDribblingConns = 1000
	// spareDescriptors is the part of the descriptor limit that is left for other uses.
	spareDescriptors = 500
)

// everyStep calls step until the context ends or a step fails.
func everyStep(ctx context.Context, step func() error) error {
	ticks := time.NewTicker(time.Millisecond)
	defer ticks.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-ticks.C:
		}
		if err := step(); err != nil {
			return err
		}
	}
}

// leaveRepliesUnread requests 16 kB of replies per step and reads none. When the server stops
// reading, it leaves that connection stuck and opens another, up to maxStuckConns.
func leaveRepliesUnread(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	requests := bytes.Repeat([]byte("Q "+strings.Repeat("k", 1000)+"\n"), 16)
	var stuck connSet
	defer stuck.close()
	for ctx.Err() == nil && len(stuck) < maxStuckConns {
		conn, err := stuck.dial(addr)
		if err != nil {
			return nil, err
		}
		if err := fillUp(ctx, conn, requests); err != nil {
			return nil, err
		}
	}
	<-ctx.Done()
	return tally{"stuck-connections": len(stuck)}, nil
}

// fillUp sends lines in each step, without reading, until a write blocks.
func fillUp(ctx context.Context, conn net.Conn, lines []byte) error {
	if err := conn.(*net.TCPConn).SetReadBuffer(4 << 10); err != nil {
		return err
	}
	err := everyStep(ctx, func() error {
		_ = conn.SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
		_, err := conn.Write(lines)
		return err
	})
	if ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded) {
		return nil
	}
	return fmt.Errorf("sending without reading: %w", err)
}

// dribble sends prefix on maxDribblingConns connections. Then it sends one more byte per step, on
// each connection in turn.
func dribble(prefix string) disturbance {
	return func(ctx context.Context, addr string, ready func()) (tally, error) {
		var open connSet
		defer open.close()
		for range maxDribblingConns {
			conn, err := open.dial(addr)
			if err != nil {
				return nil, err
			}
			if _, err := io.WriteString(conn, prefix); err != nil {
				return nil, err
			}
		}
		ready()
		turn := 0
		err := everyStep(ctx, func() error {
			turn++
			_, err := open[turn%len(open)].Write([]byte{0})
			return err
		})
		return tally{"connections": len(open)}, err
	}
}

const (
	halfLine = "A 30 0 half-a-l"
	// halfHandshake is the beginning of a TLS record of 2 kB.
	halfHandshake = "\x16\x03\x01\x08\x00\x01"
)

// sendEndlessLines sends 16 kB per step without a newline, and reconnects when it is disconnected.
func sendEndlessLines(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	piece := bytes.Repeat([]byte("x"), 16<<10)
	var open connSet
	defer open.close()
	disconnects := 0
	err := everyStep(ctx, func() error {
		if len(open) == 0 {
			if _, err := open.dial(addr); err != nil {
				return err
			}
		}
		_ = open[0].SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
		if _, err := open[0].Write(piece); err != nil {
			open.close()
			disconnects++
		}
		return nil
	})
	return tally{"disconnects": disconnects}, err
}

// staySilent opens up to maxSilentConns connections and sends nothing.
func staySilent(ctx context.Context, addr string, ready func()) (tally, error) {
	var open connSet
	defer open.close()
	limit, err := procstat.DescriptorLimit()
	if err != nil {
		return nil, err
	}
	for range min(maxSilentConns, limit-spareDescriptors) {
		if _, err := open.dial(addr); err != nil {
			return nil, err
		}
	}
	ready()
	<-ctx.Done()
	return tally{"connections": len(open)}, nil
}

// churnConnections opens a connection in each step and closes it in the next.
func churnConnections(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	var open connSet
	defer open.close()
	opened := 0
	err := everyStep(ctx, func() error {
		open.close()
		opened++
		_, err := open.dial(addr)
		return err
	})
	return tally{"connections": opened}, err
}

// sendEmptyFrames authenticates as a peer, sends an invalid frame of length zero, and reconnects
// when it is disconnected.
func sendEmptyFrames(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	p := new(badPeer)
	links := peer.New(p)
	links.Configure(peer.Config{
		Self: badPeerAddr, Peers: []string{addr}, Secrets: []string{clusterSecret}, Redial: time.Millisecond,
	})
	<-ctx.Done()
	links.Close()
	return tally{"links": int(p.links.Load())}, nil
}

// badPeerAddr is the address of the misbehaving peer in the list of peers. It has no listener.
const badPeerAddr = "127.0.0.1:1"

type badPeer struct {
	links atomic.Int64
	// sentOn is the last link on which the invalid frame was sent.
	sentOn atomic.Pointer[peer.Link]
}

func (p *badPeer) Up(peer.Conn)                           { p.links.Add(1) }
func (p *badPeer) Frame(peer.Conn, []byte) error          { return nil }
func (p *badPeer) Down(peer.Conn, error)                  {}
func (p *badPeer) DialFailed(string, peer.Failure, error) {}

func (p *badPeer) Pull(link peer.Conn, buf []byte, _ int) []byte {
	if p.sentOn.Swap(link.(*peer.Link)) == link {
		return buf
	}
	return append(buf, 0, 0, 0, 0)
}

// floodWithWaiters sends acquires for one held key in each step. The server rejects those beyond
// max_waiters_per_key.
func floodWithWaiters(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	conn, err := dialLineConn(addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	line := fmt.Sprintf("A 3600 0 flooded-%d", time.Now().UnixNano())
	if err := conn.expect(line, "A "); err != nil {
		return nil, err
	}
	_ = conn.SetDeadline(time.Time{})
	refused := make(chan int)
	go func() { refused <- countRejections(conn.Conn) }()
	sent, err := sendRepeatedly(ctx, conn, bytes.Repeat([]byte(line+"\n"), floodStep))
	conn.Close()
	return tally{"acquires": sent * floodStep, "refused": <-refused}, err
}

// floodStep is how many acquires a flood sends in a step.
const floodStep = 100

// sendRepeatedly sends lines in each step and returns the number of steps. It closes the connection
// when ctx ends.
func sendRepeatedly(ctx context.Context, conn net.Conn, lines []byte) (sent int, err error) {
	unblock := context.AfterFunc(ctx, func() { conn.Close() })
	defer unblock()
	err = everyStep(ctx, func() error {
		_, err := conn.Write(lines)
		sent++
		return err
	})
	if ctx.Err() != nil {
		return sent, nil
	}
	return sent, err
}

// countRejections counts too-many-waiters errors until the connection is closed.
func countRejections(conn net.Conn) int {
	n := 0
	for replies := bufio.NewScanner(conn); replies.Scan(); {
		if bytes.HasPrefix(replies.Bytes(), []byte("E A too-many-waiters ")) {
			n++
		}
	}
	return n
}

// connSet is a set of open connections.
type connSet []net.Conn

func (c *connSet) dial(addr string) (net.Conn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("opening connection %d: %w", len(*c)+1, err)
	}
	*c = append(*c, conn)
	return conn, nil
}

func (c *connSet) close() {
	for _, conn := range *c {
		conn.Close()
	}
	*c = nil
}
