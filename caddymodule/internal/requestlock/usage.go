package requestlock

import (
	"container/list"
	"sync"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/caddymodule/internal/requestkey"
	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
)

// usages has the usage of each loaded template, by usageID.
var usages = caddy.NewUsagePool()

// usageID names a usage, also to operators.
type usageID struct{ key, servers string }

// usage is the state of one key template. Limiters share it, so a reload does not reset it.
type usage struct {
	id       usageID
	key      *requestkey.Template
	counters counters

	// mu guards the fields below, the lines, and parts of the holds.
	mu       sync.Mutex
	limiters []*Limiter
	// holds is in order of arrival.
	holds list.List
	lines map[string]*line
	// buffered is the size of all body buffers, and bufferedBy the same for each caller.
	buffered   int64
	bufferedBy map[string]int64
	// meanHold is a moving average of how long a request keeps its slot.
	meanHold time.Duration
	reached  map[string]reached
}

// Destruct implements [caddy.Destructor].
func (*usage) Destruct() error { return nil }

func (l *Limiter) joinUsage() {
	id := usageID{l.Key.String(), l.Servers.Addrs}
	if l.PerUpstream {
		id.key += "/*"
	}
	u, _, _ := usages.LoadOrNew(id, func() (caddy.Destructor, error) {
		return &usage{
			id: id, key: l.Key, counters: newCounters(id),
			lines: make(map[string]*line), bufferedBy: make(map[string]int64), reached: make(map[string]reached),
		}, nil
	})

	l.usage = u.(*usage)
	l.usage.mu.Lock()
	defer l.usage.mu.Unlock()
	l.usage.limiters = append(l.usage.limiters, l)
}

// eachUsage calls f for each usage, under its mutex.
func eachUsage(f func(*usage)) {
	usages.Range(func(_, value any) bool {
		u := value.(*usage)
		u.mu.Lock()
		defer u.mu.Unlock()
		f(u)
		return true
	})
}

// allHolds yields the holds in order of arrival. The caller holds mu.
func (u *usage) allHolds(yield func(*hold) bool) {
	for e := u.holds.Front(); e != nil; e = e.Next() {
		if !yield(e.Value.(*hold)) {
			return
		}
	}
}

// shareFactor is how much one caller may have of a limit for each unit that stays free for the others.
const shareFactor = 3

// Share returns how much of a limit one caller may have while it is alone.
func Share(limit int64) int64 { return limit / (shareFactor + 1) * shareFactor }

// add puts a hold into its line, if max_requests allows it.
func (u *usage) add(h *hold) error {
	u.mu.Lock()
	defer u.mu.Unlock()
	l := u.lines[h.key]
	if l == nil {
		l = &line{key: h.key, holds: make(map[*hold]struct{}), runningAt: make(map[string]int), changed: h.arrived}
	}

	free := h.limiter.MaxRequests - int64(u.holds.Len())
	if free <= 0 || u.key.Varies() && l.waiting() > max(shareFactor*free, int64(h.limiter.MaxQueue)) {
		return errTooManyRequests
	}

	u.lines[h.key] = l
	l.holds[h] = struct{}{}
	h.line = l
	h.element = u.holds.PushBack(h)
	return nil
}

func (u *usage) remove(h *hold) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.holds.Remove(h.element)
	delete(h.line.holds, h)
	u.dropIfEmpty(h.line)
}

// dropIfEmpty forgets an unused line. A waiter that starts over has no hold for a moment. The caller holds mu.
func (u *usage) dropIfEmpty(l *line) {
	if len(l.holds) == 0 && len(l.forUpstream) == 0 {
		delete(u.lines, l.key)
	}
}

// A body of up to 1/smallBodyDivisor of max_buffered is small, and has a slightly larger share. Two
// recordings would otherwise keep out every prompt from the same address.
const (
	smallBodyDivisor = 32
	smallShareFactor = 5
)

// takeBytes charges n more bytes of a body to its caller, to max_buffered and to the memory of the
// process. A caller's only body may exceed its share.
func (u *usage) takeBytes(b *bodyBuffer, n int64) error {
	limit := min(b.limiter.MaxBuffered, requestmemory.Room())
	factor := int64(shareFactor)
	if max(b.length, b.size) <= b.limiter.MaxBuffered/smallBodyDivisor {
		factor = smallShareFactor
	}

	u.mu.Lock()
	defer u.mu.Unlock()
	own, free := u.bufferedBy[b.caller], limit-u.buffered-n
	exceedsShare := own > b.charged && (own+n)/factor > free
	full := free < 0 || exceedsShare
	switch {
	case full && limit < b.limiter.MaxBuffered:
		return requestmemory.ErrFull
	case full:
		return errBuffersFull
	}
	if err := requestmemory.Take(n); err != nil {
		return err
	}

	u.buffered += n
	u.bufferedBy[b.caller] += n
	return nil
}

func (u *usage) returnBytes(caller string, n int64) {
	requestmemory.Return(n)

	u.mu.Lock()
	defer u.mu.Unlock()
	u.buffered -= n
	u.bufferedBy[caller] -= n
	if u.bufferedBy[caller] == 0 {
		delete(u.bufferedBy, caller)
	}
}
