package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/test/effort"
)

// quorumRun selects the quorum run of a seed. Only tests may depend on Porcupine.
var quorumRun = Options{Quorum: true, CheckHistory: linearizable}

// keyModel is the state of a key for Porcupine.
type keyModel struct {
	held     holders
	greatest uint64
}

func (k keyModel) step(o Operation) (ok bool, next keyModel) {
	switch o.Kind {
	case Grant:
		next = keyModel{k.held.with(holder{token: o.Token, limit: o.Limit}), o.Token}
		return o.Token > k.greatest && next.held.tolerant(), next
	case Release:
		return k.held.has(o.Token), keyModel{k.held.without(o.Token), k.greatest}
	case MayEnd:
		return o.Token <= k.greatest, keyModel{k.held.without(o.Token), k.greatest}
	case Free:
		return len(k.held) == 0, k
	}
	return k.held.has(o.Token) == (o.Kind == Holds), k
}

// maxModelSteps ends a search by its length, because a timeout would not replay. A valid history
// takes a few steps for each operation.
const maxModelSteps = 2_000_000

// linearizable checks the history of a key.
func linearizable(history []Operation) error {
	var operations []porcupine.Operation
	for _, o := range history {
		operations = append(operations, porcupine.Operation{Input: o, Call: int64(o.Call), Return: int64(o.Return)})
	}
	steps, furthest := 0, Operation{}
	model := porcupine.Model{
		Init: func() any { return keyModel{} },
		Step: func(state, input, _ any) (bool, any) {
			o := input.(Operation)
			ok, next := state.(keyModel).step(o)
			if steps++; !ok && o.Call >= furthest.Call {
				furthest = o
			}
			return ok && steps < maxModelSteps, next
		},
		Equal: func(a, b any) bool {
			return a.(keyModel).greatest == b.(keyModel).greatest && slices.Equal(a.(keyModel).held, b.(keyModel).held)
		},
	}
	if len(operations) > 0 && !porcupine.CheckOperations(model, operations) {
		return fmt.Errorf("the replies have no valid order (%d steps); the last operation that does not fit is %+v", steps, furthest)
	}
	return nil
}

// TestQuorumCorpus runs fixed seeds. A full run has enough to reach every rare situation of a quorum.
func TestQuorumCorpus(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	var sum Result
	for _, seed := range effort.Of(quorumCorpus[:3], quorumCorpus) {
		result, err := Run(seed, quorumRun)
		if f := new(Failure); errors.As(err, &f) {
			t.Fatalf("%v\n%s", f, tail(f.Trace))
		}
		sum.Add(&result)
	}
	if isFull := effort.Of(false, true); !isFull {
		return
	}
	for s := sometimesElected; s < numSometimes; s++ {
		if sum.Sometimes[s] == 0 {
			t.Errorf("no seed reaches %q", sometimesNames[s])
		}
	}
}

func TestSameSeedSameQuorumRun(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for seed := range effort.Of[uint64](2, 4) {
		a, _ := runOnce(seed+1, Options{Quorum: true})
		b, _ := runOnce(seed+1, Options{Quorum: true, Trace: true})
		if a.Hash != b.Hash || a.Steps != b.Steps {
			t.Errorf("seed %d: hash %x after %d steps, then %x after %d", seed+1, a.Hash, a.Steps, b.Hash, b.Steps)
		}
	}
}

func TestHistoryCheckRejectsBrokenPromises(t *testing.T) {
	t.Parallel()
	op := func(kind OperationKind, token uint64, limit lockcore.Limit, at time.Duration) Operation {
		if kind == MayEnd {
			return Operation{kind, token, limit, at, never}
		}
		return Operation{kind, token, limit, at, at + 1}
	}
	first, ends := op(Grant, 5, lockcore.Exclusive, 0), op(MayEnd, 5, 0, 100)
	if err := linearizable([]Operation{first, ends, op(Holds, 5, 0, 110), op(Grant, 6, 2, 120), op(Grant, 7, 2, 130), op(Lacks, 5, 0, 140)}); err != nil {
		t.Errorf("a valid history: %v", err)
	}
	for name, history := range map[string][]Operation{
		"a grant before the lease ends":  {first, ends, op(Grant, 6, lockcore.Exclusive, 50)},
		"a reader beside a writer":       {first, ends, op(Grant, 6, lockcore.Unlimited, 50)},
		"a holder above the limit":       {op(Grant, 1, 2, 0), op(Grant, 2, 3, 10), op(Grant, 3, 3, 20)},
		"a smaller token":                {first, ends, op(Grant, 4, lockcore.Exclusive, 200)},
		"a lost grant":                   {first, ends, op(Lacks, 5, 0, 50)},
		"a query that misses the holder": {first, ends, op(Free, 0, 0, 50)},
		"a renewal after the next grant": {first, ends, op(Grant, 6, lockcore.Exclusive, 200), op(Holds, 5, 0, 210)},
		"a released lock that returns":   {first, op(Release, 5, 0, 10), op(Holds, 5, 0, 20)},
	} {
		if linearizable(history) == nil {
			t.Errorf("%s is accepted", name)
		}
	}
}

// TestQuorumChecksCanFail falsifies one observation at a time in a running cluster.
func TestQuorumChecksCanFail(t *testing.T) {
	t.Parallel()
	send := func(kind pb.MessageType, term, index uint64) func(*world, *process) {
		return func(w *world, p *process) {
			s := readSynced(p.host.disk.journal)
			w.checkStored(p, s.Cluster, &pb.Message{Type: kind.Enum(), From: new(s.Node), To: new(uint64(2)), Term: new(s.term + term), Index: new(s.last + index)})
		}
	}
	for _, test := range []struct {
		invariant string
		falsify   func(w *world, leader *process)
	}{
		{"synced-first", send(pb.MsgVote, 1, 0)},
		{"synced-first", send(pb.MsgVoteResp, 0, 0)},
		{"synced-first", send(pb.MsgAppResp, 0, 1)},
		{"one-leader", func(w *world, p *process) {
			w.quorum.election(p.position.Cluster, p.position.Term).p = &process{host: p.host}
		}},
		{"one-lease", func(w *world, p *process) {
			w.quorum.elections = append(w.quorum.elections, election{p.position.Cluster, p.position.Term + 1, p, w.now})
		}},
		{"no-loss", func(w *world, p *process) {
			w.quorum.replies.leases = append(w.quorum.replies.leases, &lease{holder: holder{token: 1}, told: true, until: never, givenUpAt: never})
			p.host.crash(false)
		}},
		{"same-tables", func(w *world, p *process) {
			for n := range uint64(10_000) {
				w.quorum.tables[[2]uint64{p.position.Cluster, n}] = &inventory{keys: []string{"other"}, held: map[string][]heldLock{"other": {{}}}}
			}
		}},
	} {
		w := settledQuorum(1, 3)
		test.falsify(w, w.active().proc)
		if w.runFor(10 * time.Second); w.failure == nil || !strings.HasPrefix(w.failure.Error(), test.invariant) {
			t.Errorf("got %v, want a violation of %s", w.failure, test.invariant)
		}
	}
}

// quorumCorpus holds the seeds of TestQuorumCorpus.
var quorumCorpus = func() (seeds []uint64) {
	for seed := range uint64(30) {
		seeds = append(seeds, seed+1)
	}
	return append(seeds,
		// A node was started while its disk was broken.
		74,
		// All nodes were configured to leave, but half of them had no leader to follow out.
		1087,
		// Many decisions at one instant made the search for their order explode.
		30054,
		// A leader resumed as the faults were repaired, and stepped down a moment later.
		1798227669313561233,
		// Repeated probes filled a slow link, and the follower never caught up.
		7002499,
		// A node crashed after it had left the quorum, and restored its leases by the wrong clock.
		7011722,
		// One node never stored its identity, and then another lost its disk.
		7019120,
		// One node crashed before it had stored its identity, and then another was taken out.
		1798271953149479274,
		// Extra heartbeats filled slow links before the end of a quorum.
		902805,
		// A founder took the tokens of a rival of its own generation for ones that it had seen.
		1798431749527618327,
		// Several reloads waited for a hanging disk, and the simulator let an old one end last.
		1798432583325002528,
		// A node left the quorum, served on a full disk, and took the quorum's log for its latest locks at a start.
		1798432798682610818,
		// A founder had a state file without a lineage, and took its peers' copies for its ancestors.
		1798433132610313330,
		// One frame of a snapshot needed longer than the failure timeout to cross a slow link.
		1798433307526056873,
		// Late answers made the leader send each snapshot several times, and the follower never caught up.
		1798442238187337715,
		// The status hid a disk that hung while the node entered the quorum.
		1798430504121964948,
		// A node took over from one that had just entered the quorum, and its grant was lost.
		1798274190287226470,
		// The majority was lost before the founding was committed, so there was nothing to recover.
		1798274826828964058,
		// The only survivor had the log, but had not yet heard of its first commit.
		1798281310369029268,
		// A node left a quorum that seemed unformed, while its leader began to decide.
		1798284586279423769)
}()
