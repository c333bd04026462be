package caddymodule

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// guarded is a configuration with a guard and TLS at an address.
func guarded(t *testing.T, addr, guardOptions string) string {
	t.Helper()
	config := configFile(t, "testdata/tls-internal.caddyfile", ":7301", addr, ":7443", portOf(clustertest.FreeAddr(t)),
		"lock_guard", "lock_guard {\n"+guardOptions+"\n}")
	return strings.Replace(config, "{\n", "{\n\tadmin off\n", 1)
}

// trusting is what a client of it needs.
func trusting(t *testing.T) *tls.Config {
	t.Helper()
	return &tls.Config{RootCAs: internalCA(t, os.Getenv("XDG_DATA_HOME")), ServerName: serverName}
}

func TestTheGuardDropsClientsThatConnectAndStaySilent(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "handshake_timeout 200ms"))
	proved := speakTLS(t, addr, trusting(t))
	speak(t, addr).wantClosed()
	proved.expect("P", "P") // it was silent for as long
}

func TestTheGuardDropsClientsThatStopInTheHandshake(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "handshake_timeout 200ms"))
	s := speak(t, addr)
	if _, err := s.conn.Write([]byte{22, 3, 1, 1, 0, 1}); err != nil {
		t.Fatal(err)
	}
	s.wantClosed()
}

func TestSilentClientsDoNotShutOthersOut(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "handshake_timeout 10m\nmax_connections 8"))
	config := trusting(t)
	holder := speakTLS(t, addr, config)
	token := holder.acquire("k", "60")
	for range 40 {
		speak(t, addr)
	}
	wantLocks(speakTLS(t, addr, config))
	holder.wantHeld("k", token)
}

func TestTheGuardKeepsToItsMostConnections(t *testing.T) {
	addr := clustertest.FreeAddr(t)
	run(t, guarded(t, addr, "max_connections 3"))
	config := trusting(t)
	var in []*speaker
	for range 3 {
		in = append(in, speakTLS(t, addr, config))
	}
	if conn, err := dialTLS(addr, config); err == nil {
		_ = conn.Close()
		t.Error("a fourth connection is let in")
	}
	for _, s := range in {
		s.expect("P", "P")
	}
	_ = in[0].conn.Close()
	speakTLS(t, addr, config).expect("P", "P")
}

func TestTheServersLastWordArrivesBeforeTheEnd(t *testing.T) {
	plainAddr, tlsAddr := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
	config := guarded(t, tlsAddr, "")
	run(t, strings.Replace(config, "layer4 {", "layer4 {\n"+plainAddr+" {\nroute {\nlock\n}\n}\n", 1))
	for how, s := range map[string]*speaker{
		"in the clear": speak(t, plainAddr),
		"with TLS":     speakTLS(t, tlsAddr, trusting(t)),
	} {
		if got := s.ask("what?"); !strings.HasPrefix(got, "E malformed ") {
			t.Errorf("%s, nonsense is answered by %q", how, got)
		}
		if _, err := s.next(); !errors.Is(err, io.EOF) {
			t.Errorf("%s, the connection ends with %v, want it to be closed in good order", how, err)
		}
	}
}

// closeCounter is a connection that counts how often it is closed.
type closeCounter struct {
	net.Conn
	closed int
	// proved: it was while it was open.
	proved bool
}

func (c *closeCounter) Close() error {
	c.closed++
	return nil
}

func TestTheGateKeepsItsLimits(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		if err := gateHistory(rand.New(rand.NewPCG(seed, 0))); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// passenger is a connection in the gate.
type passenger struct {
	*slot
	conn *closeCounter
}

// gateHistory lets connections come, be proved, be strangers, and go at random.
func gateHistory(r *rand.Rand) error {
	limit := 1 + r.IntN(9)
	g := new(gate)
	var in []passenger
	for range 200 {
		i, conn := r.IntN(max(1, len(in))), &closeCounter{}
		identity := string(rune('a' + r.IntN(3)))
		switch what := r.IntN(5); {
		case what == 0:
			if s := g.enterProved(conn, limit); s != nil {
				s.Enter(identity, false)
				conn.proved = true
				in = append(in, passenger{s, conn})
			}
		case what == 1:
			if s := g.enter(conn, identity, limit); s != nil {
				in = append(in, passenger{s, conn})
				if conn.closed != 0 {
					return errors.New("a connection is turned out as it comes")
				}
			}
		case len(in) == 0:
		case what == 2:
			if in[i].conn.closed == 0 {
				in[i].conn.proved = in[i].Enter(identity, r.IntN(2) == 0) || in[i].conn.proved
			}
		case what == 3:
			if in[i].conn.closed == 0 {
				in[i].conn.proved = false
				visitor := in[i].conn
				in[i].Visit(identity, r.IntN(2) == 0, func() { visitor.closed++ })
			}
		case what == 4:
			in[i].leave()
			in = append(in[:i:i], in[i+1:]...)
		}
		if err := checkGate(g, in, limit); err != nil {
			return err
		}
	}
	return nil
}

func checkGate(g *gate, in []passenger, limit int) error {
	pending, proved := 0, 0
	for _, s := range in {
		if s.place != nil {
			pending++
		}
		if s.proved {
			proved++
		}
		if s.conn.closed > 1 || s.conn.closed == 1 && s.place != nil {
			return fmt.Errorf("a connection was turned out %d times", s.conn.closed)
		}
		if s.conn.closed > 0 && s.conn.proved {
			return errors.New("a connection was turned out that had proved itself")
		}
	}
	counted := 0
	for _, count := range g.proved {
		counted += count
	}
	switch waiting := g.pending.Len() + g.strangers.Len(); {
	case g.open != len(in) || waiting != pending || counted != proved || g.clients != proved:
		return fmt.Errorf("the gate counts %d, %d pending and %d proved, there are %d, %d and %d", g.open, waiting, counted, len(in), pending, proved)
	case g.open > limit:
		return fmt.Errorf("%d are in, the limit is %d", g.open, limit)
	case pending > max(1, limit/2):
		return fmt.Errorf("%d are pending, the limit is %d", pending, limit)
	}
	return nil
}

func TestTheOldestPendingConnectionMakesRoom(t *testing.T) {
	t.Parallel()
	g := new(gate)
	var conns []*closeCounter
	for range 4 {
		conns = append(conns, &closeCounter{})
		g.enter(conns[len(conns)-1], "", 6)
	}
	for i, want := range []int{1, 0, 0, 0} {
		if conns[i].closed != want {
			t.Errorf("connection %d was closed %d times, want %d", i, conns[i].closed, want)
		}
	}
}

// TestAStrangerMakesRoomBeforeAHandshake: who has shown that it has no right has nothing to lose,
// and another one may be about to show one.
func TestAStrangerMakesRoomBeforeAHandshake(t *testing.T) {
	t.Parallel()
	g := new(gate)
	shakes, stranger := &closeCounter{}, &closeCounter{}
	g.enter(shakes, "", 4)
	g.enter(stranger, "", 4).Visit("", true, func() { stranger.closed++ })
	g.enter(&closeCounter{}, "", 4)
	if shakes.closed != 0 || stranger.closed != 1 {
		t.Errorf("the one in its handshake was closed %d times, the stranger %d times", shakes.closed, stranger.closed)
	}
}

func TestAnIdentityLeavesPlacesInTheGateToOthers(t *testing.T) {
	t.Parallel()
	g := new(gate)
	let := func(identity string, fair bool) (in int) {
		for range 64 {
			if s := g.enter(&closeCounter{}, "", 64); s != nil && s.Enter(identity, fair) {
				in++
			} else if s != nil {
				s.leave()
			}
		}
		return in
	}
	if a, b := let("a", true), let("b", true); a != 56 || b != 7 {
		t.Errorf("of 64 places the first takes %d and the next %d, want 56 and 7", a, b)
	}
	if rest := let("a", false); rest != 1 {
		t.Errorf("without access rules %d more are let in, want the last one", rest)
	}
}
