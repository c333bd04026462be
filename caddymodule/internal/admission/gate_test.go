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
	// authorized reports whether the slot was authorized before any eviction.
	authorized bool
}

func (c *closeCounter) Close() error {
	c.closed++
	return nil
}

func TestGateKeepsInvariants(t *testing.T) {
	t.Parallel()
	for seed := range uint64(200) {
		if err := gateHistory(rand.New(rand.NewPCG(seed, 0))); err != nil {
			t.Errorf("seed %d: %v", seed, err)
		}
	}
}

// admitted is a connection with its slot.
type admitted struct {
	*Slot
	conn *closeCounter
}

// gateHistory applies random operations to a gate and checks the invariants after each.
func gateHistory(r *rand.Rand) error {
	limit := 1 + r.IntN(9)
	g := new(Gate)
	var in []admitted
	for range 200 {
		i, conn := r.IntN(max(1, len(in))), &closeCounter{}
		identity := string(rune('a' + r.IntN(3)))
		switch op := r.IntN(5); {
		case op == 0:
			if s := g.Admit(conn, limit); s != nil {
				s.Admit(identity, false)
				conn.authorized = true
				in = append(in, admitted{s, conn})
			}
		case op == 1:
			if s := g.AdmitPending(conn, identity, limit); s != nil {
				in = append(in, admitted{s, conn})
				if conn.closed != 0 {
					return errors.New("a connection was evicted on arrival")
				}
			}
		case len(in) == 0:
		case op == 2:
			if in[i].conn.closed == 0 {
				in[i].conn.authorized = in[i].Admit(identity, r.IntN(2) == 0) || in[i].conn.authorized
			}
		case op == 3:
			if in[i].conn.closed == 0 {
				in[i].conn.authorized = false
				conn := in[i].conn
				in[i].MarkEvictable(identity, r.IntN(2) == 0, func() { conn.closed++ })
			}
		case op == 4:
			in[i].Release()
			in = append(in[:i:i], in[i+1:]...)
		}
		if err := checkGate(g, in, limit); err != nil {
			return err
		}
	}
	return nil
}

func checkGate(g *Gate, in []admitted, limit int) error {
	pending, authorized := 0, 0
	for _, s := range in {
		if s.place != nil {
			pending++
		}
		if s.authorized {
			authorized++
		}
		if s.conn.closed > 1 || s.conn.closed == 1 && s.place != nil {
			return fmt.Errorf("a connection was evicted %d times, want once at most and then dequeued", s.conn.closed)
		}
		if s.conn.closed > 0 && s.conn.authorized {
			return errors.New("an authorized connection was evicted")
		}
	}
	counted := 0
	for _, count := range g.byIdentity {
		counted += count
	}
	switch waiting := g.pending.Len() + g.unauthorized.Len(); {
	case g.open != len(in) || waiting != pending || counted != authorized || g.authorized != authorized:
		return fmt.Errorf("got %d open, %d pending and %d authorized, want %d, %d and %d", g.open, waiting, counted, len(in), pending, authorized)
	case g.open > limit:
		return fmt.Errorf("got %d open slots, want at most %d", g.open, limit)
	case pending > max(1, limit/2):
		return fmt.Errorf("got %d pending slots, want at most half of %d", pending, limit)
	}
	return nil
}

func TestOldestPendingConnectionIsEvicted(t *testing.T) {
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

// An unauthorized client has nothing to lose, while a pending one may be about to authenticate.
func TestUnauthorizedIsEvictedBeforePending(t *testing.T) {
	t.Parallel()
	g := new(Gate)
	pending, unauthorized := &closeCounter{}, &closeCounter{}
	g.AdmitPending(pending, "", 4)
	g.AdmitPending(unauthorized, "", 4).MarkEvictable("", true, func() { unauthorized.closed++ })
	g.AdmitPending(&closeCounter{}, "", 4)
	if pending.closed != 0 || unauthorized.closed != 1 {
		t.Errorf("got %d pending and %d unauthorized evictions, want 0 and 1", pending.closed, unauthorized.closed)
	}
}

func TestIdentityIsLimitedToFairShare(t *testing.T) {
	t.Parallel()
	g := new(Gate)
	admit := func(identity string, fair bool) (in int) {
		for range 64 {
			if s := g.AdmitPending(&closeCounter{}, "", 64); s != nil && s.Admit(identity, fair) {
				in++
			} else if s != nil {
				s.Release()
			}
		}
		return in
	}
	if a, b := admit("a", true), admit("b", true); a != 56 || b != 7 {
		t.Errorf("the two identities got %d and %d of 64 slots, want 56 and 7", a, b)
	}
	if rest := admit("a", false); rest != 1 {
		t.Errorf("without fair shares: got %d more slots, want 1", rest)
	}
}
