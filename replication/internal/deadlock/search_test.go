package deadlock

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/campaign"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// stage is a table on which a test's clients hold and wait.
type stage struct {
	*lockcore.Table
	now    lockcore.Instant
	owners map[string]*lockcore.Owner
	count  uint64
}

func (s *stage) Next() uint64 { s.count++; return s.count }
func (*stage) Take() bool     { return true }
func (*stage) Force()         {}
func (*stage) Return()        {}

func newStage() *stage {
	s := &stage{owners: make(map[string]*lockcore.Owner)}
	s.Table = lockcore.NewTable(s, s, lockcore.Limits{MaxWaiters: 1 << 20, IsCandidate: campaign.IsCandidate})
	return s
}

// owner returns a client. "p" has no ID, "job@h#1" is a process of job on h, and "job@h#1/sh@h" a child of it.
func (s *stage) owner(path string) *lockcore.Owner {
	if s.owners[path] == nil {
		o := &lockcore.Owner{Addr: path}
		slash := strings.LastIndexByte(path, '/')
		process, _, _ := strings.Cut(path[slash+1:], "#")
		if name, host, named := strings.Cut(process, "@"); named {
			random := fmt.Sprintf("%04d%018d", len(s.owners)+1, 0)
			if slash >= 0 {
				random = wire.WithParents(random, wire.Lineage(s.owners[path[:slash]].Client))
			}
			if name == "proxy" {
				random = wire.WithIndependence(random)
			}
			o.Client = wire.ClientID(name, host, random)
		}
		s.owners[path] = o
	}
	return s.owners[path]
}

// play runs steps of the forms "CLIENT KEY [LIMIT]", "CLIENT KEY candidate", "done KEY" and "later".
func (s *stage) play(script string) {
	for step := range strings.SplitSeq(script, ",") {
		switch f := append(strings.Fields(step), "0"); f[0] {
		case "later":
			s.now = s.now.Add(MinAge)
		case "done":
			seen, _, _ := s.Look(s.now, []byte(f[1]), 0)
			s.Keep(s.now, &lockcore.Keep{Token: seen.Token, Lease: time.Hour, Key: []byte(f[1]), Final: true})
		default:
			limit, _ := strconv.Atoi(f[2])
			o, wait := s.owner(f[0]), time.Hour
			if f[2] == "candidate" {
				wait = campaign.Wait
			}
			s.Acquire(s.now, &lockcore.Acquire{Conn: o, Owner: o, Tag: s.Next(), Key: []byte(f[1]), Limit: lockcore.Limit(limit), Lease: time.Hour, Wait: wait})
		}
	}
}

func (s *stage) search() *search {
	found := newSearch()
	for _, pass := range []func(*lockcore.Stall){found.addHolders, found.addWaits} {
		var stall lockcore.Stall
		for from, more := -1, true; more; more = from >= 0 {
			from, _ = s.Stalls(s.now, from, MinAge, &stall, pass)
		}
	}
	return found
}

func (s *stage) circles() string {
	var all []string
	for _, c := range s.search().circles() {
		var waits []string
		for _, w := range c.Waits {
			waits = append(waits, w.Waiter.Addr+" "+w.Key+" "+w.Holder.Addr)
		}
		all = append(all, strings.Join(waits, ", "))
	}
	return strings.Join(all, "; ")
}

func TestOnlyStuckCirclesAreFound(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ script, want string }{
		"two clients":             {"p a, q b, p b, q a, later", "q a p, p b q"},
		"three clients":           {"p a, q b, r c, p b, q c, r a, later", "r a p, p b q, q c r"},
		"bystanders are left out": {"x z, y z, p a, q b, x a, p b, q a, later", "q a p, p b q"},
		"a young wait":            {"p a, q b, p b, later, q a", ""},
		"a chain":                 {"p a, q b, r c, p b, q c, later", ""},
		"a holder that is done":   {"p a, q b, p b, q a, done a, later", ""},

		"threads queue for one key":  {"p a, p a, p a, q a, later", ""},
		"threads queue for two keys": {"p a, p b, p a, p b, later", ""},
		"threads share a semaphore":  {"p s 2, q s 2, p s 2, q s 2, later", ""},

		"two replicas in two elections":       {"p a, q b, p b candidate, q a candidate, later", ""},
		"a request behind a standby":          {"p leader, q order, q leader candidate, p order, later", ""},
		"a candidate as a bystander":          {"p a, q b, x a candidate, p b, q a, later", "q a p, p b q"},
		"a client that campaigns and waits":   {"p a, q b, q a candidate, q a, p b, later", "q a p, p b q"},
		"a reader behind a waiting candidate": {"p a 99, w a candidate, q b, q a 99, p b, later", "q a p, p b q"},

		"two proxies":            {"proxy@h a, proxy@i b, proxy@h b, proxy@i a, later", ""},
		"a proxy and a program":  {"proxy@h a, q b, proxy@h b, q a, later", ""},
		"a proxy as a bystander": {"proxy@h a 99, p a 99, q b, proxy@h b, p b, q a, later", "q a p, p b q"},

		"one reader of several":      {"x a 99, p a 99, q b, p b, q a, later", "q a p, p b q"},
		"two readers want to write":  {"p a 99, q a 99, p a, q a, later", "p a q, q a p"},
		"one reader wants to write":  {"p a 99, q a 99, p a, later", ""},
		"a reader behind a writer":   {"p a 99, w a, q b, q a 99, p b, later", "q a p, p b q"},
		"a semaphore with a way out": {"p s 2, x s 2, q b, q s 2, p b, later", ""},
		"a semaphore without one":    {"p s 2, r s 2, q b, q s 2, p b, r b, later", "p b q, q s p"},

		"nested commands":          {"s@h#1 a, s@h#2 b, s@h#1/s@h b, s@h#2/s@h a, later", "s@h#2/s@h a s@h#1, s@h#1/s@h b s@h#2"},
		"nested on the same key":   {"s@h a, s@h/s@h a, later", "s@h/s@h a s@h"},
		"nested twice":             {"s@h a, s@h/t@h m, q b, s@h/t@h/u@h b, q a, later", "q a s@h, s@h/t@h/u@h b q"},
		"siblings take turns":      {"s@h all, x all, s@h/t@h#1 a, s@h/t@h#2 a, later", ""},
		"unrelated jobs on a host": {"s@h#1 a, s@h#2 b, s@h#3 b, s@h#4 a, later", ""},
		"two jobs on two hosts":    {"a@h a, b@i b, a@i a, b@h b, later", ""},
		"scripts with names":       {"x@h#1 a, y@h#1 b, x@h#2 b, y@h#2 a, later", "y@h#2 a x@h#1, x@h#2 b y@h#1"},
	} {
		s := newStage()
		s.play(c.script)
		if got := s.circles(); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestKeyThatChangesHandsIsNoDeadlock(t *testing.T) {
	t.Parallel()
	s := newStage()
	s.play("x a, p a, q a, q b, p b, later")
	seen, _, _ := s.Look(s.now, []byte("a"), 0)
	s.Release(s.now, &lockcore.Release{Token: seen.Token, Key: []byte("a")})
	if got := s.circles(); got != "" {
		t.Errorf("got %q right after a grant", got)
	}
	if s.play("later"); s.circles() == "" {
		t.Error("found nothing after the new holder had been stuck too")
	}
}

// crowdedStage has a deadlock, and many keys for which one holder waits behind another.
func crowdedStage(keys int) *stage {
	s := newStage()
	s.play("p a, q b, p b, q a, y@h held, z held")
	for i := range keys {
		s.play(fmt.Sprintf("x@h %d, y@h %d", i, i))
	}
	s.play("later")
	return s
}

func TestCrowdNeitherHidesCircleNorGrowsGraph(t *testing.T) {
	t.Parallel()
	s := crowdedStage(5000)
	if got, size := s.circles(), len(s.search().vertices); got != "q a p, p b q" || size > 20 {
		t.Errorf("got %q with %d vertices", got, size)
	}
}

// A step holds its shard's mutex, so it must end however many of the waiters are candidates.
func TestCandidatesCountTowardsTheBudgetOfAStep(t *testing.T) {
	t.Parallel()
	const keys, waiters = 20, 500
	firstStep := func(kind string) (next, work int) {
		s := newStage()
		for key := range keys {
			s.play(fmt.Sprint("leader ", key))
			for range waiters {
				s.play(fmt.Sprint("standby ", key, " ", kind))
			}
		}
		s.play("later")
		return s.Stalls(s.now, -1, MinAge, new(lockcore.Stall), func(*lockcore.Stall) {})
	}

	wantNext, wantWork := firstStep("1")
	if next, work := firstStep("candidate"); next < 0 || next != wantNext || work != wantWork {
		t.Errorf("got the cursor %d after the work %d, want an early end at %d after %d", next, work, wantNext, wantWork)
	}
}

func BenchmarkSearchOfMillionWaiters(b *testing.B) {
	s := crowdedStage(1_000_000)
	b.ReportAllocs()
	for b.Loop() {
		s.circles()
	}
}

// BenchmarkLargestSearch shows the memory of a search that reaches maxSize.
func BenchmarkLargestSearch(b *testing.B) {
	s := newStage()
	for offset := range 2 { // Each client holds its own key, and waits for its neighbour's.
		for i := range maxSize {
			s.play(fmt.Sprintf("c%d %d", i, i^offset))
		}
	}
	s.play("later")
	b.ReportAllocs()
	for b.Loop() {
		s.search().circles()
	}
}
