package admission

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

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
	*Slot
	conn *closeCounter
}

// gateHistory lets connections come, be proved, be strangers, and go at random.
func gateHistory(r *rand.Rand) error {
	limit := 1 + r.IntN(9)
	g := new(Gate)
	var in []passenger
	for range 200 {
		i, conn := r.IntN(max(1, len(in))), &closeCounter{}
		identity := string(rune('a' + r.IntN(3)))
		switch what := r.IntN(5); {
		case what == 0:
			if s := g.Admit(conn, limit); s != nil {
				s.Enter(identity, false)
				conn.proved = true
				in = append(in, passenger{s, conn})
			}
		case what == 1:
			if s := g.AdmitPending(conn, identity, limit); s != nil {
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
			in[i].Release()
			in = append(in[:i:i], in[i+1:]...)
		}
		if err := checkGate(g, in, limit); err != nil {
			return err
		}
	}
	return nil
}

func checkGate(g *Gate, in []passenger, limit int) error {
	pending, proved := 0, 0
	for _, s := range in {
		if s.place != nil {
			pending++
		}
		if s.authorized {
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
	for _, count := range g.byIdentity {
		counted += count
	}
	switch waiting := g.pending.Len() + g.unauthorized.Len(); {
	case g.open != len(in) || waiting != pending || counted != proved || g.authorized != proved:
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
	g := new(Gate)
	var conns []*closeCounter
	for range 4 {
		conns = append(conns, &closeCounter{})
		g.AdmitPending(conns[len(conns)-1], "", 6)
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
	g := new(Gate)
	shakes, stranger := &closeCounter{}, &closeCounter{}
	g.AdmitPending(shakes, "", 4)
	g.AdmitPending(stranger, "", 4).Visit("", true, func() { stranger.closed++ })
	g.AdmitPending(&closeCounter{}, "", 4)
	if shakes.closed != 0 || stranger.closed != 1 {
		t.Errorf("the one in its handshake was closed %d times, the stranger %d times", shakes.closed, stranger.closed)
	}
}

func TestAnIdentityLeavesPlacesInTheGateToOthers(t *testing.T) {
	t.Parallel()
	g := new(Gate)
	let := func(identity string, fair bool) (in int) {
		for range 64 {
			if s := g.AdmitPending(&closeCounter{}, "", 64); s != nil && s.Enter(identity, fair) {
				in++
			} else if s != nil {
				s.Release()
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
