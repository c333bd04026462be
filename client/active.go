package client

import (
	"fmt"
	"log/slog"
	"time"
)

// redirected notes that a server named the active node in an answer.
func (r *routes) redirected(n *conn, addr string) {
	r.client.count.redirects.Add(1)
	r.mu.Lock()
	defer r.mu.Unlock()
	n.retire()
	n.link.err = fmt.Errorf("not the active node, which it says is %s", addr)
	if addr == n.link.addr {
		r.replace(n)
	} else {
		r.hint(addr)
	}
	r.refresh()
}

// complained notes why a server did not do what it was asked.
func (r *routes) complained(n *conn, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	n.link.err = err
}

func (r *routes) knowsActive() bool {
	for _, l := range r.links() {
		if l.conn != nil && l.conn.active && l.conn.generation >= r.generation {
			return true
		}
	}
	return false
}

// replace has the link of n make another connection; n goes on only for what it
// still has to answer.
func (r *routes) replace(n *conn) {
	n.wantsAnother()
	n.outlived.Store(true)
	if n.link.conn == n {
		n.link.conn = nil
	}
}

// learn notes that the active node of a generation not smaller than those seen is
// at addr. It returns the connections to other nodes on which calls wait: those
// must not wait for a node that decides nothing any more.
func (r *routes) learn(addr string, generation uint64) (stale []*conn) {
	if generation >= r.generation {
		r.generationAt = time.Now()
	}
	if generation <= r.generation {
		return nil
	}
	if r.generation != 0 {
		r.client.count.moves.Add(1)
		r.note(slog.LevelInfo, "the active lock server moved", "addr", addr, "generation", generation)
	}
	r.generation, r.hearsay = generation, addr
	for n := range r.open {
		if n.link.addr != addr && n.busy() {
			stale = append(stale, n)
		}
	}
	return stale
}

// meet notes that a node called itself active in a generation.
func (r *routes) meet(generation uint64) {
	r.met = max(r.met, generation)
	if r.met >= r.generation {
		r.hearsay = ""
	}
}

// doubt notes that there is no way to addr: if a greater generation should be there
// that was never met, the ones that were count.
func (r *routes) doubt(addr string) {
	if r.hearsay == addr && r.met != 0 {
		r.generation, r.hearsay = r.met, ""
	}
}

var errMoved = fmt.Errorf("the active lock server is another")

func (r *routes) leave(stale []*conn) {
	for _, n := range stale {
		n.close(errMoved)
	}
}

func without(conns []*conn, n *conn) []*conn {
	for i := range conns {
		if conns[i] == n {
			return append(conns[:i], conns[i+1:]...)
		}
	}
	return conns
}

// forgetOldGeneration lets an older active node count again if of the newer one
// nothing was seen for a while.
func (r *routes) forgetOldGeneration() {
	if r.knowsActive() || time.Since(r.generationAt) < forgetGeneration {
		return
	}
	var greatest uint64
	for _, l := range r.links() {
		if l.conn != nil && l.conn.active {
			greatest = max(greatest, l.conn.generation)
		}
	}
	if greatest != 0 {
		r.note(slog.LevelWarn, "back to an older active lock server: nothing was seen of the newer one",
			"generation", greatest, "newer", r.generation)
		r.generation, r.met, r.hearsay = greatest, greatest, ""
		r.refresh()
	}
}
