package load

import (
	"bufio"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const key, other = "0000/0000000/000", "0000/0000000/001"

// Counting wrong replies as successes would make a broken server look fast.
func TestConnRejectsWrongReplies(t *testing.T) {
	t.Parallel()
	for name, replies := range map[string][]string{
		"an error":                  {"E A too-many-keys " + key},
		"a timeout":                 {"T " + key},
		"no token":                  {"A  " + key},
		"a token that is no number": {"A 12a " + key},
		"token 0":                   {"A 0 " + key},
		"another key":               {"A 12 " + other},
		"the wrong op":              {"R 12 " + key},
		"another token released":    {"A 12 " + key, "R 13 " + key},
		"the same token again":      {"A 12 " + key, "R 12 " + key, "A 12 " + key},
		"a smaller token":           {"A 12 " + key, "R 12 " + key, "A 9 " + key},
		"a tag that was not sent":   {"A#1 12 " + key},
		"an echo":                   {"A 3600 0 " + key},
		"an empty line":             {""},
		"a short line":              {"A"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for way, connect := range transports {
				err := runAgainst(t, connect, replies, &Pairs{})
				if err == nil || strings.Contains(err.Error(), io.EOF.Error()) {
					t.Errorf("%s: after %q: got %v, want an error about the last reply", way, replies, err)
				}
			}
		})
	}
}

func TestConnAcceptsCorrectReplies(t *testing.T) {
	t.Parallel()
	for way, connect := range transports {
		replies := []string{"A 9 " + key, "R 9 " + key, "A 12 " + key, "R 12 " + key}
		if err := runAgainst(t, connect, replies, &untilPairs{want: 2}); err != nil {
			t.Errorf("%s: %v", way, err)
		}
	}
}

func TestConnEndsWithEmptyScript(t *testing.T) {
	t.Parallel()
	for way, connect := range transports {
		if err := runAgainst(t, connect, nil, idle{}); err != nil {
			t.Errorf("%s: %v", way, err)
		}
	}
}

type idle struct{}

func (idle) Next(*Conn, *Slot) error { return nil }

func TestConnEndsAtDeadline(t *testing.T) {
	t.Parallel()
	for way, connect := range transports {
		ours, _ := connect(t)
		l, err := NewConn(ours, ConnConfig{Slots: 1, Lease: time.Hour})
		if err != nil {
			t.Fatal(err)
		}
		go func() { _ = ours.SetDeadline(time.Now()) }()
		if err := l.Run(&Pairs{}); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s: got %v, want a deadline error", way, err)
		}
	}
}

func TestContestDetectsTwoHolders(t *testing.T) {
	t.Parallel()
	var c Contest
	c.held.Store(true)
	err := runAgainst(t, connectPipe, []string{"A 12 " + key}, c.NewContender())
	if err == nil || !strings.Contains(err.Error(), "held it") {
		t.Errorf("got %v, want an error about two holders", err)
	}
}

func TestContestDetectsShrinkingToken(t *testing.T) {
	t.Parallel()
	var c Contest
	c.Stop()
	if err := runAgainst(t, connectPipe, []string{"A 12 " + key, "R 12 " + key}, c.NewContender()); err != nil {
		t.Fatal(err)
	}
	err := runAgainst(t, connectPipe, []string{"A 11 " + key}, c.NewContender())
	if err == nil || !strings.Contains(err.Error(), "after token 12") {
		t.Errorf("got %v, want an error about token order", err)
	}
}

func TestNewConnRejectsInvalidConfig(t *testing.T) {
	t.Parallel()
	for _, c := range []ConnConfig{
		{Number: -1, Slots: 1}, {Number: MaxConns, Slots: 1}, {Slots: 0}, {Slots: MaxSlots + 1},
	} {
		if _, err := NewConn(nil, c); err == nil {
			t.Errorf("%+v was accepted, want an error", c)
		}
	}
}

func TestKeysDifferByConnAndSlot(t *testing.T) {
	t.Parallel()
	const want = "bench/x/0042/0000000/999"
	key := newKey("bench/x/", 42, 999)
	if string(key) != want || slotOfKey(key) != 999 {
		t.Errorf("the key is %q of slot %d, want %q", key, slotOfKey(key), want)
	}
}

// untilPairs is a Pairs script that stops after want pairs.
type untilPairs struct {
	Pairs
	want int64
}

func (p *untilPairs) Next(l *Conn, s *Slot) error {
	if s.Answered() == wire.OpRelease && l.Units()+1 == p.want {
		p.Stop()
	}
	return p.Pairs.Next(l, s)
}

// transports lists the ways in which a connection can be driven.
var transports = map[string]func(*testing.T) (ours, theirs net.Conn){
	"in a goroutine": connectPipe, "in an event loop": connectSockets, "in an event loop with TLS": connectTLS,
}

// connectPipe returns two ends of a connection, which is closed with the test.
func connectPipe(t *testing.T) (ours, theirs net.Conn) {
	ours, theirs = net.Pipe()
	t.Cleanup(func() {
		ours.Close()
		theirs.Close()
	})
	return ours, theirs
}

func connectSockets(t *testing.T) (ours, theirs net.Conn) { return connectTo(t, nil, nil) }

func connectTLS(t *testing.T) (ours, theirs net.Conn) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	trusting := server.Client().Transport.(*http.Transport).TLSClientConfig
	return connectTo(t, server.TLS, trusting)
}

func connectTo(t *testing.T, serving, trusting *tls.Config) (ours, theirs net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	accepted := make(chan net.Conn, 1)
	go func() {
		conn, err := listener.Accept()
		if err == nil && serving != nil {
			secured := tls.Server(conn, serving)
			_ = secured.Handshake()
			conn = secured
		}
		accepted <- conn
	}()
	if ours, err = Dial(t.Context(), new(net.Dialer), "tcp", listener.Addr().String(), trusting); err != nil {
		t.Fatal(err)
	}
	theirs = <-accepted
	t.Cleanup(func() {
		ours.Close()
		theirs.Close()
	})
	return ours, theirs
}

// runAgainst runs a script with one slot against a server that sends the given replies, one per
// request, and then hangs up.
func runAgainst(t *testing.T, connect func(*testing.T) (ours, theirs net.Conn), replies []string, p Script) error {
	t.Helper()
	ours, theirs := connect(t)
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
	l, err := NewConn(ours, ConnConfig{Slots: 1, Lease: time.Hour})
	if err != nil {
		t.Fatal(err)
	}
	return l.Run(p)
}
