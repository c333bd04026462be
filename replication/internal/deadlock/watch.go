package deadlock

import (
	"cmp"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/internal/env"
	"github.com/caddylock/caddylock/replication/internal/shards"
)

const (
	// MinAge is how long every wait and hold of a circle must have lasted.
	MinAge = 5 * time.Second
	// pausePerItem spaces the searches by the keys and claims that the last one read. Reading one
	// takes about 0.12 µs in BenchmarkSearchOfMillionWaiters, so they use 1 to 2% of a core.
	pausePerItem = 10 * time.Microsecond
	// maxLoggedWaits bounds the length of a log line.
	maxLoggedWaits = 10
)

// Circle is a possible deadlock.
type Circle struct {
	// Lasted is the age of its youngest wait or hold.
	Lasted time.Duration
	// Waits are in order: each holder depends on the next waiter, and the last on the first.
	Waits []Wait
}

// Wait says that Waiter waits for Key, which Holder holds.
type Wait struct {
	Key            string
	Waiter, Holder lockcore.Owner
}

// Watch searches a node's shards from time to time.
type Watch struct {
	Env    *env.Env
	Shards *shards.Set
	// Found is called for each wait of a new circle, unless it is nil. circle has all its keys.
	Found func(circle []string, key string, waiter, holder *lockcore.Owner, lasted time.Duration)

	circles atomic.Pointer[[]Circle]
	// due is the time of the next search, and logged has the first keys of the last one's circles.
	due    lockcore.Instant
	logged map[string]bool
}

// Circles returns the result of the last search, the oldest first. The caller must not change it.
func (w *Watch) Circles() []Circle { return *cmp.Or(w.circles.Load(), new([]Circle)) }

// Housekeep searches if that is due. Only the active node logs and records the new circles, so that a
// cluster reports each once. Calls must not overlap.
func (w *Watch) Housekeep(waiters, active bool) {
	if !waiters {
		w.circles.Store(nil)
		w.due, w.logged = 0, nil
		return
	}
	if w.Env.Now() < w.due {
		return
	}
	s := newSearch()
	work := w.Shards.Stalls(MinAge, s.addHolders)
	if len(s.parties) > 0 {
		work += w.Shards.Stalls(MinAge, s.addWaits)
	}
	circles := s.circles()
	slices.SortStableFunc(circles, func(a, b Circle) int { return cmp.Compare(b.Lasted, a.Lasted) })
	w.circles.Store(&circles)
	w.due = w.Env.Now().Add(time.Duration(work+s.edges) * pausePerItem)

	if active {
		w.logNew(circles)
	} else {
		w.logged = nil
	}
}

func (w *Watch) logNew(circles []Circle) {
	logged := make(map[string]bool)
	for _, c := range circles {
		key := c.Waits[0].Key
		if logged[key] = true; w.logged[key] {
			continue
		}
		if w.Found != nil {
			w.report(&c)
		}
		var waits []string
		for _, wait := range c.Waits[:min(len(c.Waits), maxLoggedWaits)] {
			waits = append(waits, fmt.Sprintf("%s waits for %q, held by %s", describe(&wait.Waiter), wait.Key, describe(&wait.Holder)))
		}
		w.Env.ClientLog().Warn("possible deadlock: clients wait for each other in a circle", zap.String("event", "possible-deadlock"),
			zap.String("key", key), zap.Int("keys", len(c.Waits)), zap.Strings("waits", waits),
			zap.String("identity", c.Waits[0].Waiter.Identity), zap.String("client_addr", c.Waits[0].Waiter.Addr))
	}
	w.logged = logged
}

func (w *Watch) report(c *Circle) {
	keys := make([]string, len(c.Waits))
	for i := range c.Waits {
		keys[i] = c.Waits[i].Key
	}
	for i := range c.Waits {
		w.Found(keys, keys[i], &c.Waits[i].Waiter, &c.Waits[i].Holder, c.Lasted)
	}
}

// describe quotes the name, because the client chose it.
func describe(o *lockcore.Owner) string {
	text := o.Addr
	if name := wire.ClientName(o.Client); name != "" {
		text = fmt.Sprintf("%q at %s", name, text)
	}
	if o.Identity != "" {
		text = o.Identity + " " + text
	}
	return wire.Printable(text)
}
