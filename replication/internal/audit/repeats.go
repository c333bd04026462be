package audit

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/internal/logline"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// repeatWindow is how long equal denials are counted before the trail gets one line for them.
	repeatWindow = 10 * time.Second
	// maxDenialKinds bounds the kinds of denials counted at a time.
	maxDenialKinds = 1000
	// maxAnonymousKinds bounds the kinds that anonymous clients at one address cause in one window.
	// They can invent any number of keys, so further denials are counted together.
	maxAnonymousKinds = 100
)

// repeatedDenials counts the denials that equal one already in the trail. A client that retries a
// forbidden request would otherwise fill the disk, and a full disk stops all clients.
type repeatedDenials struct {
	mu    sync.Mutex
	kinds map[denialKind]*repeat
	// anonymousKinds counts the kinds by address since windowStart.
	anonymousKinds map[string]int
	windowStart    lockcore.Instant
}

// denialKind identifies equal denials. It leaves out the port and the client ID, which change when
// a client reconnects or restarts.
type denialKind struct {
	client, host, key string
	op                wire.Op
	reason            DenialReason
	limit             string
	// overflow marks the denials beyond maxAnonymousKinds.
	overflow bool
}

// repeat counts the denials of one kind since its last line.
type repeat struct {
	since       lockcore.Instant
	count       int
	first, last time.Time
	lastOwner   lockcore.Owner
}

func (k *denialKind) line(owner lockcore.Owner, extra ...zap.Field) line {
	fields := []zap.Field{zap.String("op", k.op.Name()), zap.String("reason", string(k.reason)), optionalField("limit", k.limit)}
	if k.overflow {
		fields = append(fields, zap.Bool("others", true))
	}
	return line{event: eventDenied, aboutKey: true, key: k.key, owner: owner, extra: append(fields, extra...)}
}

// recordDenial writes the first denial of a kind at once, and counts the others.
func (t *Trail) recordDenial(d *Denial) {
	if !t.enabled.Load() {
		return
	}
	owner := lockcore.Owner{Client: strings.Clone(d.Client), Identity: d.Identity, Addr: d.Addr}
	kind := denialKind{client: logline.Client(d.Identity, d.Addr), key: d.Key, op: d.Op, reason: d.Reason, limit: d.Limit}
	if d.Identity != "" {
		kind.host = logline.Client("", d.Addr)
	}
	r := &t.repeats
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.kinds[kind] == nil {
		if len(r.kinds) >= maxDenialKinds {
			t.flushRepeatsLocked(0)
			clear(r.kinds)
		}
		if kind = r.register(kind, d.Identity == "", t.env.Now()); !kind.overflow {
			t.add(kind.line(owner))
			return
		}
	}
	rep := r.kinds[kind]
	if rep.count++; rep.count == 1 {
		rep.first = d.Last
	}
	rep.last, rep.lastOwner = d.Last, owner
}

// register starts counting a new kind. It returns the overflow kind instead if an anonymous client
// has caused too many.
func (r *repeatedDenials) register(kind denialKind, anonymous bool, now lockcore.Instant) denialKind {
	if r.kinds == nil || now.Since(r.windowStart) >= repeatWindow {
		r.anonymousKinds, r.windowStart = make(map[string]int), now
	}
	if r.kinds == nil {
		r.kinds = make(map[denialKind]*repeat)
	}
	if anonymous {
		if r.anonymousKinds[kind.client]++; r.anonymousKinds[kind.client] > maxAnonymousKinds {
			kind.key, kind.overflow = "", true
		}
	}
	if r.kinds[kind] == nil {
		r.kinds[kind] = &repeat{since: now}
	}
	return kind
}

// flushRepeats writes the counts that are at least minAge old.
func (t *Trail) flushRepeats(minAge time.Duration) {
	t.repeats.mu.Lock()
	defer t.repeats.mu.Unlock()
	t.flushRepeatsLocked(minAge)
}

func (t *Trail) flushRepeatsLocked(minAge time.Duration) {
	kinds, now := t.repeats.kinds, t.env.Now()
	byFirst := func(a, b denialKind) int { return kinds[a].first.Compare(kinds[b].first) }
	for _, kind := range slices.SortedFunc(maps.Keys(kinds), byFirst) {
		switch rep := kinds[kind]; {
		case now.Since(rep.since) < minAge:
		case rep.count == 0:
			delete(kinds, kind)
		default:
			t.add(kind.line(rep.lastOwner, zap.Int("count", rep.count), zap.Time("first", rep.first), zap.Time("last", rep.last)))
			*rep = repeat{since: now}
		}
	}
}
