package load

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/watchdog"
)

// serverDelay is the fake server's delay per read. It makes virtual time advance.
const serverDelay = time.Millisecond

// server is a fake lock server on in-memory connections. Its leases never expire.
type server struct {
	running sync.WaitGroup

	mu            sync.Mutex
	conns         []*serverConn
	granted       uint64
	holders       map[string]uint64
	queues        map[string][]*serverConn
	generation    uint64
	loadDialDelay time.Duration   // slows the dials of a Follower
	down          bool            // dials fail
	seen          map[string]bool // keys that were asked for
	// script can override the reply to line n of connection conn, both counted from 0. It returns
	// "" for the normal reply.
	script func(conn, n int, line string) (reply string)
}

// Special results of a script.
const (
	hangUp = "hang up"
	ignore = "ignore"
)

type serverConn struct {
	net.Conn
	number int
	out    chan string
}

// newServer returns a server that ends with the test, once all of its connections
// are closed. In a bubble, one that is left open fails the test.
func newServer(t *testing.T) *server {
	watchdog.Watch(t)
	s := &server{
		generation: 1,
		holders:    map[string]uint64{},
		queues:     map[string][]*serverConn{},
		seen:       map[string]bool{},
		script:     func(int, int, string) string { return "" },
	}
	t.Cleanup(s.running.Wait)
	return s
}

func (s *server) dial(context.Context) (net.Conn, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.down {
		return nil, &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	}
	ours, theirs := net.Pipe()
	c := &serverConn{Conn: theirs, number: len(s.conns), out: make(chan string, 10_000)}
	s.conns = append(s.conns, c)
	s.running.Go(c.write)
	s.running.Go(func() { s.serve(c) })
	return ours, nil
}

func (c *serverConn) write() {
	for line := range c.out {
		if _, err := io.WriteString(c, line+"\n"); err != nil {
			return
		}
	}
}

func (s *server) serve(c *serverConn) {
	defer s.hangUp(c)
	in := bufio.NewReaderSize(c, 64<<10)
	for n := 0; ; n++ {
		if in.Buffered() == 0 {
			_, _ = in.Peek(1)
			time.Sleep(serverDelay)
		}
		line, err := in.ReadString('\n')
		if err != nil || !s.answer(c, n, strings.TrimSuffix(line, "\n")) {
			return
		}
	}
}

func (s *server) hangUp(c *serverConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, queue := range s.queues {
		s.queues[key] = slices.DeleteFunc(queue, func(waiter *serverConn) bool { return waiter == c })
	}
	c.Close()
	close(c.out)
}

func (s *server) answer(c *serverConn, n int, line string) (keepOpen bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch reply := s.script(c.number, n, line); reply {
	case "":
		s.execute(c, line)
	case hangUp:
		return false
	case ignore:
	default:
		c.out <- reply
	}
	return true
}

// keyOf returns the key of an acquire or a release. The keys of a run have no
// spaces.
func keyOf(line string) string { return line[strings.LastIndexByte(line, ' ')+1:] }

func (s *server) execute(c *serverConn, line string) {
	if !isLoad(line) {
		c.out <- s.answerWitness(line)
		return
	}
	key := keyOf(line)
	s.seen[key] = true
	if strings.HasPrefix(line, "A ") {
		s.queues[key] = append(s.queues[key], c)
		s.grant(key)
		return
	}
	if want := fmt.Sprintf("R %d %s", s.holders[key], key); line != want {
		c.out <- "E R not-held " + key
		return
	}
	delete(s.holders, key)
	c.out <- line
	s.grant(key)
}

// isLoad reports whether line is an acquire or a release without a tag.
func isLoad(line string) bool { return strings.HasPrefix(line, "A ") || strings.HasPrefix(line, "R ") }

// answerWitness executes a request of the Go client, whose acquires never queue here.
func (s *server) answerWitness(line string) string {
	if strings.HasPrefix(line, "K#1 0 can ") {
		return "F#1 facts monitor"
	}
	fields, key := strings.Fields(line), keyOf(line)
	op, tag, holder := line[:1], fields[0][1:], s.holders[key]
	switch op {
	case "H":
		return fmt.Sprintf("H lock/1 active - %d", s.generation)
	case "Q":
		return fmt.Sprintf("Q%s %d 0 0 %s", tag, holder, key)
	case "A":
		if holder != 0 {
			return fmt.Sprintf("T%s %s", tag, key)
		}
		s.granted++
		s.holders[key] = s.granted
		return fmt.Sprintf("A%s %d %s", tag, s.granted, key)
	case "K", "R":
		if fields[1] != fmt.Sprint(holder) {
			return fmt.Sprintf("E%s %s not-held %s", tag, op, key)
		}
		if op == "R" {
			delete(s.holders, key)
			s.grant(key)
		}
		return fmt.Sprintf("%s %d %s", fields[0], holder, key)
	}
	return line
}

func (s *server) grant(key string) {
	if _, held := s.holders[key]; held || len(s.queues[key]) == 0 {
		return
	}
	next := s.queues[key][0]
	s.queues[key] = s.queues[key][1:]
	s.granted++
	s.holders[key] = s.granted
	next.out <- fmt.Sprintf("A %d %s", s.granted, key)
}

// keys returns all requested keys.
func (s *server) keys() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.seen))
}

// checkAllReleased fails the test if any holder or waiter remains.
func (s *server) checkAllReleased(t *testing.T) {
	t.Helper()
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.holders) > 0 {
		t.Errorf("still held: %v", s.holders)
	}
	for key, queue := range s.queues {
		if len(queue) > 0 {
			t.Errorf("%d still wait for %s", len(queue), key)
		}
	}
}
