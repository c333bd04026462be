package copies

import (
	"flag"
	"fmt"
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/test/effort"
)

func TestAllShortHistoriesOfThreeNodesKeepTheInvariants(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		events int
		idles  bool
	}{
		"clients work after every event": {effort.Of(4, 5), false},
		"clients may be idle":            {effort.Of(3, 4), true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			t.Logf("%d histories", newTwin(t).explore(c.events+*twinExtra, c.idles))
		})
	}
}

var twinExtra = flag.Int("twin.extra", 0, "further events in each history of the twin")

type twinRole int

const (
	down twinRole = iota
	// orphan is a running node that follows none.
	orphan
	standby
	active
)

type twinNode struct {
	twinCopy
	name     string
	role     twinRole
	follows  int
	standing Standing
	// journal reports whether the copy is on the disk, and hadStandbys whether all peers had it at the crash.
	journal, hadStandbys bool
	// forgotten is the copy that the node had as a standby when it went down.
	forgotten twinCopy

	base        Ancestor
	activeSince time.Duration
	lastToken   uint64
}

type twin struct {
	t          *testing.T
	history    []string
	now        time.Duration
	generation uint64
	nodes      [3]twinNode
	locks      []twinLock
	// overtaken reports whether a log has merged tokens above its own. Only the first invariant holds then.
	overtaken bool
}

func newTwin(t *testing.T) *twin {
	w := &twin{t: t, generation: 10, nodes: [3]twinNode{{name: "a"}, {name: "b", role: standby}, {name: "c", role: standby}}}
	w.promote(0)
	w.work()
	return w
}

func (w *twin) fail(format string, args ...any) {
	w.t.Fatalf("%s:\n%s", strings.Join(w.history, "; "), fmt.Sprintf(format, args...))
}

// explore plays all histories with that many more events, and returns their number.
func (w *twin) explore(events int, idles bool) (histories int) {
	w.eachEvent(func(name string, event func(*twin)) {
		next := w.clone()
		next.history = append(next.history, name)
		next.now += time.Second
		event(next)
		if events == 1 {
			histories++
			return
		}

		next.replicate()
		if idles {
			histories += next.explore(events-1, idles)
		}
		next.history = append(next.history, "clients work")
		next.work()
		histories += next.explore(events-1, idles)
	})
	return histories
}

func (w *twin) clone() *twin {
	clone := *w
	clone.locks = slices.Clone(w.locks)
	for i := range clone.nodes {
		clone.nodes[i].twinCopy = w.nodes[i].clone()
	}
	return &clone
}

func (w *twin) eachEvent(try func(name string, event func(*twin))) {
	try("all die", func(w *twin) { w.kill(0, 1, 2) })
	for i := range w.nodes {
		n := &w.nodes[i]
		switch n.role {
		case down:
			try(n.name+" starts alone", func(w *twin) { w.promote(i) })
			try(n.name+" starts, and hears peers that die again", func(w *twin) { w.startAmongPeers(i) })
			try(n.name+" starts with a new disk", func(w *twin) { w.startEmpty(i, false) })
			try(n.name+" is replaced by a former single node", func(w *twin) { w.startEmpty(i, true) })
		case active:
			try(n.name+" restarts alone", func(w *twin) { w.kill(i); w.promote(i) })
			try(n.name+" hands off to a node that never takes over", func(w *twin) { w.stepDown(i) })
		default:
			try(n.name+" takes over alone", func(w *twin) { w.promote(i) })
		}
		if n.role != down {
			try(n.name+" dies", func(w *twin) { w.kill(i) })
		}

		for j, other := range w.inRole(active) {
			if j == i || (n.role == standby && n.follows == j) {
				continue
			}
			try(n.name+" joins "+other.name, func(w *twin) { w.outbid(j, i); w.join(i, j) })
			if n.journal && other.position().Before(n.position()) { // As after a rollover of its counter.
				try(n.name+" joins "+other.name+" with greater tokens", func(w *twin) { w.overtaken = true; w.join(i, j) })
			}
		}
	}
}

func (w *twin) inRole(role twinRole) iter.Seq2[int, *twinNode] {
	return func(yield func(int, *twinNode) bool) {
		for i := range w.nodes {
			if w.nodes[i].role == role && !yield(i, &w.nodes[i]) {
				return
			}
		}
	}
}

func (w *twin) view(i int, linked ...*Peer) *View {
	n := &w.nodes[i]
	n.standing.Wall = time.Unix(0, int64(w.now))
	listed := []string{w.nodes[(i+1)%3].name, w.nodes[(i+2)%3].name}
	return &View{Standing: &n.standing, Lineage: n.lineage, Starting: n.role == down, Listed: listed, Linked: linked}
}

// heartbeat describes a node to its peers.
func (w *twin) heartbeat(i int) *Peer {
	n := &w.nodes[i]
	p := &Peer{Addr: n.name, Heard: true, Described: true, Position: n.position(), Doubt: n.standing.Doubt, Copy: w.view(i).Describe()}
	p.Copy.Merges = n.role == down || n.role == active
	return p
}

func (w *twin) replicate() {
	for i, n := range w.inRole(standby) {
		n.twinCopy = w.nodes[n.follows].clone()
		w.reload(&n.twinCopy)
		w.view(i).Follow(w.heartbeat(n.follows), true)
	}
}

func (w *twin) promote(i int, linked ...*Peer) {
	n := &w.nodes[i]
	w.view(i, linked...).Promote(n.position())
	n.base, n.activeSince = n.lineage.At(n.position()).Last(), w.now
	n.role, n.journal, n.hadStandbys, n.forgotten = active, true, false, twinCopy{}
	w.beginLog(i, false)
}

func (w *twin) beginLog(i int, single bool) {
	const firstCounter = 1000
	n := &w.nodes[i]
	w.generation += 2
	start := firstCounter + uint64(i)<<lockcore.CounterBits
	next := Ancestor{Generation: w.generation, LogID: w.generation, Start: start, Single: single}
	n.lineage = w.view(i).Continue(n.position(), Seen{Token: n.greatest}, next)
	n.index = 0
	n.lastToken = lockcore.Token(w.generation, 0, 0) + start
}

// outbid gives an active node a generation above that of another node's copy.
func (w *twin) outbid(i, other int) {
	if w.nodes[i].position().Before(w.nodes[other].position()) {
		w.beginLog(i, false)
	}
}

func (w *twin) stepDown(i int) (standbys int) {
	w.nodes[i].role = orphan
	for _, n := range w.inRole(standby) {
		if n.follows == i {
			n.role = orphan
			standbys++
		}
	}
	return standbys
}

// kill leaves each node as its next start finds it.
func (w *twin) kill(nodes ...int) {
	for _, i := range nodes {
		n := &w.nodes[i]
		if n.role == down {
			continue
		}
		n.hadStandbys = w.stepDown(i) == len(w.nodes)-1
		n.role = down

		files := Files{Generation: n.position().Generation, Peers: w.view(i).Listed, HadStandby: n.hadStandbys}
		if !n.journal {
			n.forgotten, n.twinCopy = n.twinCopy, twinCopy{}
			files.Behind, files.GivenUp = true, true
		}
		files.Complete = n.lineage
		w.reload(&n.twinCopy)
		n.standing.Start(files)
	}
}

func (w *twin) startEmpty(i int, wasSingle bool) {
	n := &w.nodes[i]
	*n = twinNode{name: n.name}
	if wasSingle {
		w.beginLog(i, true)
		w.grant(n, -1, -1)
	}
	w.promote(i)
}

// startAmongPeers starts all nodes that are down. The others die before they have passed on their copies.
func (w *twin) startAmongPeers(i int) {
	n := &w.nodes[i]
	var linked []*Peer
	lacks := false
	for j, other := range w.inRole(down) {
		if j != i && !n.position().Before(other.position()) {
			linked = append(linked, w.heartbeat(j))
			lacks = lacks || w.neverHadSome(n, &other.twinCopy)
		}
	}

	w.promote(i, linked...)
	if lacks && n.standing.Doubt == nil && !w.overtaken {
		w.fail("%s lacks locks of a peer that it has heard, and is not in doubt", n.name)
	}
}

// neverHadSome reports whether a client relies on a lock of the other copy that the node has never had.
func (w *twin) neverHadSome(n *twinNode, other *twinCopy) bool {
	for i, e := range other.entries {
		if w.reliesOn(i, e) && !n.entry(i).had {
			return true
		}
	}
	return false
}

// isStranger reports whether a copy has had none of the locks that the other one has had.
func isStranger(c, other *twinCopy) bool {
	for i, e := range other.entries {
		if e.had && c.entry(i).had {
			return false
		}
	}
	return true
}

func (w *twin) join(i, to int) {
	n, into := &w.nodes[i], &w.nodes[to]
	before, joiner := into.clone(), w.heartbeat(i)
	if joiner.Copy.Merges || w.heartbeat(to).NeedsStandbyCopy(n.lineage.At(n.position()), n.journal, 0) {
		w.merge(n, into)
	}
	w.view(to, joiner).Join(joiner)

	// The locks of a mere standby are in another node's journal too, unless a single node has replaced that one.
	isLaterSingle := func(a Ancestor) bool { return a.Single && a.Generation > n.position().Generation }
	replaced := isStranger(&before, &n.twinCopy) && slices.ContainsFunc(into.lineage, isLaterSingle)
	given := new(twinCopy)
	if n.journal || replaced {
		given = &n.twinCopy
	}
	w.checkMerge(&before, given, &into.twinCopy)

	beganLater := into.lineage[1].Generation > n.forgotten.position().Generation
	if beganLater && isStranger(&into.twinCopy, &n.forgotten) && w.neverHadSome(into, &n.forgotten) && into.standing.Doubt == nil && !w.overtaken {
		w.fail("%s began without the locks that %s has followed, and is not in doubt", into.name, n.name)
	}

	w.stepDown(i)
	n.role, n.follows = standby, to
	n.journal, n.hadStandbys, n.forgotten = false, false, twinCopy{}
}
