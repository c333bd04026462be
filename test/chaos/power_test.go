//go:build linux

package chaos

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/realdisk"
)

func TestChaosPowerCuts(t *testing.T) {
	skipUnlessRequested(t)
	realdisk.Require(t)
	usePatches(t)
	clusterCuts := effort.Of(2, len(moments))
	if *flagFor > 0 || *flagSeed != 0 {
		clusterCuts = len(moments)
	}
	for seed, began := *flagFrom, time.Now(); ; seed++ {
		if *flagSeed != 0 {
			seed = *flagSeed
		}
		for _, setup := range []powerSetup{
			{name: "on", size: 1, cuts: len(moments), waits: true},
			{name: "fsync", size: 1, options: "journal fsync", cuts: len(moments)},
			{name: "sync", size: 2 + int(seed%2), options: "replication sync\njournal fsync", cuts: clusterCuts, formsFirst: true},
			{name: "quorum", size: 3, options: "replication quorum", cuts: clusterCuts, partial: true},
		} {
			t.Run(fmt.Sprint(setup.name, "/", seed), func(t *testing.T) { playPowerRound(t, seed, setup) })
		}
		if t.Failed() || *flagSeed != 0 || time.Since(began) > *flagFor {
			return
		}
	}
}

// powerSetup is a cluster that promises to keep its locks through power cuts.
type powerSetup struct {
	name, options string
	size, cuts    int
	// partial lets every other cut hit only some nodes. With sync, those that are left may not be in sync.
	partial bool
	// formsFirst lets the nodes meet before the first cut. Without a quorum, a node that has met no peer cannot
	// tell stopped peers from a new cluster, so it serves without their locks.
	formsFirst bool
	// waits reports whether a node waits out its short leases after a cut. The ledger has only long ones, so the
	// round ends that wait at once.
	waits bool
}

// moments lead from the start of the victims to the instant at which they lose power.
var moments = []struct {
	name  string
	await func(r *powerRound)
}{
	{"while serving", (*powerRound).serve},
	{"during a start", (*powerRound).beginStart},
	{"during a planned stop", func(r *powerRound) {
		r.beginStop()
		r.dally(20 * time.Millisecond)
	}},
	{"just after a planned stop", func(r *powerRound) {
		r.beginStop()
		for _, n := range r.victims {
			n.AwaitExit()
		}
	}},
	{"while serving after kill -9", func(r *powerRound) {
		r.crash()
		r.serve()
	}},
	{"during a start after kill -9", func(r *powerRound) {
		r.crash()
		r.beginStart()
	}},
}

// powerRound is the life of a cluster on new disks.
type powerRound struct {
	t       *testing.T
	random  *rand.Rand
	cluster *clustertest.Cluster
	disks   map[*clustertest.Node]*realdisk.Disk
	ledger  *ledger
	waits   bool
	// victims are the nodes that lose power next.
	victims []*clustertest.Node
}

func playPowerRound(t *testing.T, seed uint64, setup powerSetup) {
	size := setup.size
	r := &powerRound{t: t, random: rand.New(rand.NewPCG(seed, uint64(size))), disks: make(map[*clustertest.Node]*realdisk.Disk)}
	r.waits = setup.waits
	r.cluster = clustertest.New(t, clustertest.Config{Size: size, Options: setup.options + "\nfailure_timeout 2s\nheartbeat 100ms\nshutdown_timeout 1s"})
	for _, n := range r.cluster.Nodes {
		r.disks[n] = realdisk.Mount(t, n.DataDir())
	}
	if setup.formsFirst {
		startStopped(r.cluster.Nodes)
		r.cluster.AwaitInSync()
	}
	r.ledger = startLedger(seed, r.cluster.Addrs())
	defer r.ledger.stop()
	defer r.wantNoDamage()
	for i, moment := range r.random.Perm(len(moments))[:setup.cuts] {
		r.victims = nil
		count := size
		if setup.partial && i%2 == 1 {
			count = 1 + r.random.IntN(size)
		}
		for _, n := range r.random.Perm(size)[:count] {
			r.victims = append(r.victims, r.cluster.Nodes[n])
		}
		t.Logf("%d of %d nodes lose power %s", count, size, moments[moment].name)
		moments[moment].await(r)
		r.cutPower(r.victims)
		for _, n := range r.victims {
			r.disks[n].Reboot()
			n.ChangeBoot()
		}
	}
	r.serve()
	r.cluster.AwaitInSync()
}

// cutPower kills all the nodes and cuts their disks before it waits for any of them.
func (r *powerRound) cutPower(nodes []*clustertest.Node) {
	if len(nodes) > 0 {
		nodes[0].KillAnd(func() { r.cutPower(nodes[1:]) })
		return
	}
	for _, n := range r.victims {
		r.disks[n].CutPower()
	}
}

// beginStart starts the stopped nodes, and returns at about the time when the first victim opens its
// files.
func (r *powerRound) beginStart() {
	n := r.victims[0]
	if n.Running() {
		n.Kill()
	}
	logged := len(n.Log())
	startStopped(r.cluster.Nodes)
	r.await("a start", func() bool { return len(n.Log()) > logged })
	r.dally(100 * time.Millisecond)
}

// serve starts the stopped nodes, and returns once the ledger has checked all its keys.
func (r *powerRound) serve() {
	startStopped(r.cluster.Nodes)
	sweeps := 2 // The first has begun already.
	if r.random.IntN(200) == 0 && (*flagFor >= 10*time.Minute || *flagSeed != 0) {
		sweeps = 1500 // That fills a segment of the journal, and can take minutes.
	}
	for range sweeps {
		r.await("grants", r.ledger.nextSweep())
	}
}

func (r *powerRound) beginStop() {
	r.serve()
	for _, n := range r.victims {
		// Caddy handles signals once it answers.
		r.await("an admin endpoint", func() bool {
			_, err := n.AdminRequest(adminTimeout, http.MethodGet, "/lock/status", "")
			return err == nil
		})
	}
	for _, n := range r.victims {
		n.Signal(syscall.SIGTERM)
	}
}

func (r *powerRound) crash() {
	r.serve()
	for _, n := range r.victims {
		n.Kill()
	}
}

// dally lets a random time pass. Short times are more likely, because most steps are short.
func (r *powerRound) dally(longest time.Duration) {
	time.Sleep(time.Duration(float64(longest) * r.random.Float64() * r.random.Float64()))
}

// await polls done. It fails at once if a reply was wrong, or a node has exited.
func (r *powerRound) await(what string, done func() bool) {
	r.t.Helper()
	err := poll.Within(r.t.Context(), clustertest.Timeout, func() error {
		finished := done()
		if err := r.ledger.violation(); err != nil {
			r.t.Fatal(err)
		}
		for _, n := range r.cluster.Nodes {
			if !n.Running() {
				r.t.Fatalf("%s has exited", n.Addr)
			}
			if r.waits && !finished {
				_, _ = n.AdminRequest(adminTimeout, http.MethodPost, "/lock/recover", "") // It fails without a doubt.
			}
		}
		if !finished {
			return errors.New("waiting for " + what)
		}
		return nil
	})
	if err != nil {
		r.t.Fatal(err)
	}
}

// wantNoDamage fails if a node took a power cut for damage.
func (r *powerRound) wantNoDamage() {
	r.t.Helper()
	events := []string{"journal-damaged"}
	if !r.waits {
		events = append(events, "locks-in-doubt")
	}
	for _, n := range r.cluster.Nodes {
		for _, event := range events {
			if strings.Contains(n.Log(), `"event":"`+event+`"`) {
				r.t.Errorf("%s logged %s after a mere power cut", n.Addr, event)
			}
		}
	}
}
