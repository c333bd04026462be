package bench

import (
	"bufio"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/bench/internal/echo"
)

// Garbage collection in the load generator would take CPU time from the server.
func TestLoadGeneratorDoesNotAllocate(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() { _ = echo.Serve(listener) }()
	conn, err := dialLoad(&process{role: roleEcho, addr: listener.Addr().String()}, load.ConnConfig{Slots: 1, Lease: lease})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Conn().Close()
	const want = 1000
	allocations := testing.AllocsPerRun(5, func() {
		if err := conn.Run(&limitedPairs{want: want}); err != nil {
			t.Fatal(err)
		}
	})
	if allocations > want/100 {
		t.Errorf("%d pairs allocated %v times, want at most %d", want, allocations, want/100)
	}
}

// limitedPairs makes a fixed number of pairs.
type limitedPairs struct {
	load.Pairs
	want int64
}

func (p *limitedPairs) Next(conn *load.Conn, s *load.Slot) error {
	if s.Answered() == wire.OpRelease && conn.Units()+1 == p.want {
		p.Stop()
	}
	return p.Pairs.Next(conn, s)
}

func TestRawClientRejectsWrongReplies(t *testing.T) {
	t.Parallel()
	for name, replies := range map[string][]string{
		"no tag":                 {"A 12 key"},
		"another tag":            {"A#2 12 key"},
		"another key":            {"A#1 12 kez"},
		"the wrong op":           {"R#1 12 key"},
		"a timeout":              {"T#1 key"},
		"token 0":                {"A#1 0 key", "R#2 0 key"},
		"another token released": {"A#1 12 key", "R#2 13 key"},
		"release refused":        {"A#1 12 key", "E#2 R not-held key"},
		"the previous tag":       {"A#1 12 key", "R#1 12 key"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if err := pairAgainst(t, replies); err == nil || strings.Contains(err.Error(), io.EOF.Error()) {
				t.Errorf("replies %q: got %v, want an error about the last reply", replies, err)
			}
		})
	}
}

func TestRawClientAcceptsCorrectReplies(t *testing.T) {
	t.Parallel()
	if err := pairAgainst(t, []string{"A#1 12 key", "R#2 12 key"}); err != nil {
		t.Error(err)
	}
}

// pairAgainst makes one pair against a fake server that sends the given replies, one per request.
func pairAgainst(t *testing.T, replies []string) error {
	t.Helper()
	ours, theirs := net.Pipe()
	go func() {
		defer theirs.Close()
		requests := bufio.NewReader(theirs)
		for _, reply := range replies {
			if _, err := requests.ReadString('\n'); err != nil {
				return
			}
			io.WriteString(theirs, reply+"\n")
		}
		_, _ = requests.ReadString('\n')
	}()
	c := &rawClient{conns: []*rawConn{startRawConn(t, ours)}}
	return c.pair(t.Context(), "key")
}
