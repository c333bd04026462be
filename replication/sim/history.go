package sim

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// keyNames are the keys of the clients, and behind them those of the probes at the
// end.
var keyNames = func() (names []string) {
	for i := range probeKeys {
		names = append(names, fmt.Sprintf("orders/%d", i))
	}
	for i := range maxProbes {
		names = append(names, fmt.Sprintf("probe/%d", i))
	}
	return names
}()

const (
	probeKeys = 4
	maxProbes = 8
)

// isBulk reports whether a key is one of the many that a story may use besides keyNames. The
// simulator keeps no history of these keys, but it compares them between copies.
func isBulk(key []byte) bool { return bytes.HasPrefix(key, []byte("jobs/")) }

func (w *world) keyIndex(key []byte) int {
	for i, name := range keyNames {
		if name == string(key) {
			return i
		}
	}
	w.fail("protocol", "key %q is nobody's", key)
	return 0
}

// history is what all nodes together have decided.
type history struct {
	issued map[uint64]grant
	// greatest token issued for each key.
	greatest []uint64
	grants   int
}

// grant is what a token was issued for.
type grant struct {
	p      *process
	reign  *reign
	key    int
	client string
	tag    uint64
	// at is when, ends when the lease ends that was decided last.
	at, ends time.Duration
}

func newHistory() history {
	return history{issued: map[uint64]grant{}, greatest: make([]uint64, len(keyNames))}
}

// issue notes a token. first is false if it is one of another node, that came with
// a merge.
func (h *history) issue(token uint64, g grant, single bool) (first bool, err error) {
	if before, known := h.issued[token]; known {
		if before.key != g.key || before.client != g.client || before.tag != g.tag || before.reign == g.reign {
			return false, fmt.Errorf("token-monotonic: token %d for %s of %s#%d was issued before for %s of %s#%d",
				token, keyNames[g.key], g.client, g.tag, keyNames[before.key], before.client, before.tag)
		}
		return false, nil
	}
	h.issued[token] = g
	h.grants++
	greatest := h.greatest[g.key]
	h.greatest[g.key] = max(greatest, token)
	if single && token < greatest {
		return true, fmt.Errorf("token-monotonic: %s is granted with token %d after %d", keyNames[g.key], token, greatest)
	}
	return true, nil
}

// lease notes until when a token holds its key.
func (h *history) lease(token uint64, ends time.Duration) {
	g := h.issued[token]
	g.ends = ends
	h.issued[token] = g
}

// reign is what one node decides from when it becomes active until it is no more.
type reign struct {
	p          *process
	generation uint64
	since      time.Duration
	// last is the last token issued.
	last uint64
	keys []keyState
}

// keyState is what a checker knows of a key in one reign.
type keyState struct {
	held   uint64
	client string
	tag    uint64
	queue  []*waiting
	// expired is the token whose lease ran out last, and when; granted whether
	// there was a grant in this reign.
	expired   uint64
	expiredAt time.Duration
	grantedAt time.Duration
}

// waiting is an acquire in a queue.
type waiting struct {
	owner *lockcore.Owner
	tag   uint64
	// on are the connections that it was asked on. away: it was so at the beginning
	// of the reign, and nobody has asked since. unsure: it is not known on which
	// connection it was asked.
	on           []*socket
	away, unsure bool
}

func (a *waiting) is(owner *lockcore.Owner, tag uint64) bool {
	if owner.Client == "" || tag == 0 {
		return a.owner == owner && a.tag == tag
	}
	return a.owner.Client == owner.Client && a.tag == tag
}

// present reports whether somebody is there to be told, for sure.
func (a *waiting) present() bool {
	return !a.away && !a.unsure && slices.ContainsFunc(a.on, func(s *socket) bool { return !s.gone && !s.left })
}

func newReign(p *process, generation uint64) *reign {
	r := &reign{p: p, generation: generation, since: p.host.w.now, keys: make([]keyState, len(keyNames))}
	for i := range r.keys {
		r.keys[i].grantedAt = -1
	}
	p.node.Walk(func(h *lockcore.Held) {
		if isBulk(h.Key) {
			return
		}
		k := &r.keys[p.host.w.keyIndex(h.Key)]
		k.held, k.client, k.tag = h.Token, h.Owner.Client, h.Tag
	}, func(a *lockcore.Waiting) {
		if isBulk(a.Key) {
			return
		}
		k := &r.keys[p.host.w.keyIndex(a.Key)]
		k.queue = append(k.queue, &waiting{owner: a.Owner, tag: a.Tag, away: a.Away, unsure: !a.Away})
	})
	return r
}

// find returns the place of an acquire in the queue; -1 if it does not wait.
func (k *keyState) find(owner *lockcore.Owner, tag uint64) int {
	return slices.IndexFunc(k.queue, func(a *waiting) bool { return a.is(owner, tag) })
}

// leave takes an acquire out of the queue.
func (k *keyState) leave(owner *lockcore.Owner, tag uint64) {
	if i := k.find(owner, tag); i >= 0 {
		k.queue = slices.Delete(k.queue, i, i+1)
	}
}

// apply takes in what the node decided about a key. The error starts with the name
// of the invariant that it breaks.
func (r *reign) apply(key int, e *lockcore.Effect, fed *socket, merged bool, now time.Duration) error {
	k := &r.keys[key]
	switch e.Kind {
	case lockcore.Granted:
		return r.granted(k, key, e, merged, now)
	case lockcore.Regranted, lockcore.Kept:
		if e.Token != k.held {
			return fmt.Errorf("one-holder: token %d of %s goes on, held is %d", e.Token, keyNames[key], k.held)
		}
	case lockcore.Released, lockcore.Expired:
		if e.Token != k.held {
			return fmt.Errorf("one-holder: token %d of %s ends, held is %d", e.Token, keyNames[key], k.held)
		}
		k.held = 0
		if e.Kind == lockcore.Expired {
			k.expired, k.expiredAt = e.Token, now
		}
	case lockcore.Queued:
		k.queued(e, fed)
	case lockcore.TimedOut, lockcore.Withdrawn, lockcore.Abandoned, lockcore.Redirected:
		if e.Kind != lockcore.TimedOut || e.Waited {
			k.leave(e.Owner, e.Acquire)
		}
	}
	return nil
}

func (k *keyState) queued(e *lockcore.Effect, fed *socket) {
	i := k.find(e.Owner, e.Acquire)
	if i < 0 || e.Owner.Client == "" || e.Acquire == 0 {
		k.queue = append(k.queue, &waiting{owner: e.Owner, tag: e.Acquire})
		i = len(k.queue) - 1
	}
	a := k.queue[i]
	a.away = false
	if fed == nil {
		a.unsure = true
		return
	}
	a.on = append(a.on, fed)
}

// granted checks a grant: the key was free, and nobody who was there came before.
func (r *reign) granted(k *keyState, key int, e *lockcore.Effect, merged bool, now time.Duration) error {
	switch {
	case merged && e.Token <= k.held:
		return fmt.Errorf("one-holder: token %d of another node takes %s from token %d", e.Token, keyNames[key], k.held)
	case !merged && k.held != 0:
		return fmt.Errorf("one-holder: %s is granted with token %d, token %d holds it", keyNames[key], e.Token, k.held)
	case !merged && e.Token <= r.last:
		return fmt.Errorf("token-monotonic: token %d is issued after %d", e.Token, r.last)
	}
	if !merged {
		r.last = e.Token
		k.grantedAt = now
	}
	k.held, k.client, k.tag = e.Token, e.Owner.Client, e.Acquire
	at := k.find(e.Owner, e.Acquire)
	if merged {
		k.leave(e.Owner, e.Acquire)
		return nil
	}
	before := k.queue
	if at >= 0 {
		before = k.queue[:at]
	}
	passed := false
	for _, a := range before {
		if a.present() && !r.p.sweeping {
			return fmt.Errorf("fifo: %s is granted to %s#%d before %s#%d, which waits", keyNames[key],
				e.Owner.Client, e.Acquire, a.owner.Client, a.tag)
		}
		passed = true
	}
	if passed {
		r.p.host.w.count(sometimesAwayPassedOver)
	}
	k.leave(e.Owner, e.Acquire)
	return nil
}
