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

	"github.com/caddylock/caddylock/replication/peer"
)

// A disturbance misuses a server until its context ends, at a pace of one step a
// millisecond: at full speed it would measure how two processes share a core. It calls
// ready once it has built up what it needs for that.
type disturbance func(ctx context.Context, addr string, ready func()) (tally, error)

// tally counts what a disturbance did, by unit.
type tally map[string]int

const (
	// mostConnections of a disturbance, if the descriptors suffice.
	mostConnections = 10_000
	// mostStuck and mostDribbling are so many connections at most.
	mostStuck     = 200
	mostDribbling = 1000
	// spareDescriptors are those this process and the server need besides.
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

// leaveRepliesUnread asks for 16 kB of replies in each step and reads none. When
// the server takes no more from it, it leaves that connection stuck and goes on
// with another one, as long as it may.
func leaveRepliesUnread(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	requests := bytes.Repeat([]byte("Q "+strings.Repeat("k", 1000)+"\n"), 16)
	var stuck crowd
	defer stuck.close()
	for ctx.Err() == nil && len(stuck) < mostStuck {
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

// fillUp sends lines in each step, reading nothing, until the server takes no
// more for some steps.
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

// dribble begins something on each of mostDribbling connections, and goes on with it by a
// byte now and then: one of them in each step.
func dribble(begin string) disturbance {
	return func(ctx context.Context, addr string, ready func()) (tally, error) {
		var open crowd
		defer open.close()
		for range mostDribbling {
			conn, err := open.dial(addr)
			if err != nil {
				return nil, err
			}
			if _, err := io.WriteString(conn, begin); err != nil {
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

// sendEndlessLines sends 16 kB of a line without an end in each step, on a new connection
// when it is cut off.
func sendEndlessLines(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	piece := bytes.Repeat([]byte("x"), 16<<10)
	var open crowd
	defer func() { open.close() }()
	cut := 0
	err := everyStep(ctx, func() error {
		if len(open) == 0 {
			if _, err := open.dial(addr); err != nil {
				return err
			}
		}
		_ = open[0].SetWriteDeadline(time.Now().Add(50 * time.Millisecond))
		if _, err := open[0].Write(piece); err != nil {
			open.close()
			open = nil
			cut++
		}
		return nil
	})
	return tally{"cut-off": cut}, err
}

// beSilent opens ten thousand connections and says nothing on them.
func beSilent(ctx context.Context, addr string, ready func()) (tally, error) {
	var open crowd
	defer open.close()
	for range min(mostConnections, descriptorLimit()-spareDescriptors) {
		if _, err := open.dial(addr); err != nil {
			return nil, err
		}
	}
	ready()
	<-ctx.Done()
	return tally{"connections": len(open)}, nil
}

// comeAndGo opens a connection in each step, and closes it in the next one.
func comeAndGo(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	var open crowd
	defer func() { open.close() }()
	came := 0
	err := everyStep(ctx, func() error {
		open.close()
		open = nil
		came++
		_, err := open.dial(addr)
		return err
	})
	return tally{"connections": came}, err
}

// lie links with the server as a peer that knows the secret, says that what it sends next
// has no bytes, and links again when it is cut off.
func lie(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	l := new(liar)
	links := peer.New(l)
	links.Configure(peer.Config{
		Self: liarsAddress, Peers: []string{addr}, Secrets: []string{clusterSecret}, Redial: time.Millisecond,
	})
	<-ctx.Done()
	links.Close()
	return tally{"links": int(l.links.Load())}, nil
}

// liarsAddress is where the server looks for the peer that lies. Nobody listens there.
const liarsAddress = "127.0.0.1:1"

type liar struct {
	links atomic.Int64
	// told is the link on which it has lied.
	told atomic.Pointer[peer.Link]
}

func (l *liar) Up(*peer.Link)                          { l.links.Add(1) }
func (l *liar) Frame(*peer.Link, []byte) error         { return nil }
func (l *liar) Down(*peer.Link, error)                 {}
func (l *liar) DialFailed(string, peer.Failure, error) {}

func (l *liar) Pull(link *peer.Link, buf []byte, _ int) []byte {
	if l.told.Swap(link) == link {
		return buf
	}
	return append(buf, 0, 0, 0, 0)
}

// floodWithWaiters sends acquires of one held key in each step. Past
// max_waiters_per_key they are refused.
func floodWithWaiters(ctx context.Context, addr string, ready func()) (tally, error) {
	ready()
	t, err := dialTalker(addr)
	if err != nil {
		return nil, err
	}
	defer t.Close()
	line := fmt.Sprintf("A 3600 0 flooded-%d", time.Now().UnixNano())
	if err := t.expect(line, "A "); err != nil {
		return nil, err
	}
	_ = t.SetDeadline(time.Time{})
	refused := make(chan int)
	go func() { refused <- countRefusals(t.Conn) }()
	sent, err := sendRepeatedly(ctx, t, bytes.Repeat([]byte(line+"\n"), floodStep))
	t.Close()
	return tally{"acquires": sent * floodStep, "refused": <-refused}, err
}

// floodStep is how many acquires a flood sends in a step.
const floodStep = 100

// sendRepeatedly sends lines in each step and returns how often it did. It closes
// the connection when the context ends.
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

// countRefusals reads until the connection is closed.
func countRefusals(conn net.Conn) int {
	n := 0
	for replies := bufio.NewScanner(conn); replies.Scan(); {
		if bytes.HasPrefix(replies.Bytes(), []byte("E A too-many-waiters ")) {
			n++
		}
	}
	return n
}

// crowd is a number of open connections.
type crowd []net.Conn

func (c *crowd) dial(addr string) (net.Conn, error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, fmt.Errorf("opening connection %d: %w", len(*c)+1, err)
	}
	*c = append(*c, conn)
	return conn, nil
}

func (c *crowd) close() {
	for _, conn := range *c {
		conn.Close()
	}
}
