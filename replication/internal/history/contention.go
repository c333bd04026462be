package history

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

const (
	// maxShardKeys bounds the summary of one shard and second, and maxBucketKeys that of a bucket.
	maxShardKeys  = 64
	maxBucketKeys = 256
	// admission is how much waiting a busy shard lets pass for each key that it adds to its summary.
	admission = 20 * time.Millisecond
	// freeKeys is the number of keys up to which a shard is not busy.
	freeKeys = 8
)

// Contention sums up the ended waits for a key. The sums are too low if the key was left out for a
// while, but never too high.
type Contention struct {
	Key             string
	Total, Longest  time.Duration
	Waits, TimedOut int

	// score is Total, less a part for each time that the summary made room.
	score time.Duration
}

func (c *Contention) add(other *Contention) {
	c.Total = sum(c.Total, other.Total)
	c.score = sum(c.score, other.Total)
	c.Longest = max(c.Longest, other.Longest)
	c.Waits += other.Waits
	c.TimedOut += other.TimedOut
}

// sum saturates, because 100,000 waiters add up to the longest duration in a day.
func sum(a, b time.Duration) time.Duration { return min(a, lockcore.Forever-b) + b }

func byTotal(a, b *Contention) int {
	if a.Total != b.Total {
		return cmp.Compare(b.Total, a.Total)
	}
	return cmp.Compare(a.Key, b.Key)
}

func byScore(a, b *Contention) int {
	if a.score != b.score {
		return cmp.Compare(b.score, a.score)
	}
	return byTotal(a, b)
}

// summary has the keys with the most waiting.
type summary map[string]*Contention

func (s summary) of(key string) *Contention {
	if s[key] == nil {
		s[key] = &Contention{Key: key}
	}
	return s[key]
}

func (s summary) merge(other summary) {
	for key, c := range other {
		s.of(key).add(c)
	}
}

// makeRoom halves a summary that has reached its limit. Half of the keys that stay have the greatest
// totals. The others have the greatest scores, which fall as in the algorithm of Misra and Gries. So
// a key that gathers many short waits can displace keys that had one longer wait.
func (s summary) makeRoom(limit int) {
	if len(s) < limit {
		return
	}
	all := slices.SortedFunc(maps.Values(s), byTotal)
	slices.SortFunc(all[limit/4:], byScore)
	kept, dropped := all[:limit/2], all[limit/2:]
	for _, c := range kept {
		c.score = max(0, c.score-dropped[0].score)
	}
	for _, c := range dropped {
		delete(s, c.Key)
	}
}

// recentWaits sums up the waits of one shard until they are collected.
type recentWaits struct {
	keys summary
	// last saves the lookup for a key that changes hands quickly.
	last *Contention
	// passed counts towards admission.
	passed time.Duration
}

// count adds a wait that has ended. It leaves out candidates, which would outrank every key that delays anyone.
func (r *recentWaits) count(e *lockcore.Effect) {
	if e.Planned {
		return
	}
	if r.last == nil || r.last.Key != string(e.Key) {
		if r.last = r.find(e); r.last == nil {
			return
		}
	}
	c := r.last
	c.Total, c.score, c.Longest = sum(c.Total, e.Age), sum(c.score, e.Age), max(c.Longest, e.Age)
	c.Waits++
	if e.Kind == lockcore.TimedOut {
		c.TimedOut++
	}
}

// find returns the sums of an effect's key, or nil to leave out its wait. A busy shard adds a key
// with a chance that grows with its wait, because adding one for each handover would be too slow.
func (r *recentWaits) find(e *lockcore.Effect) *Contention {
	if c := r.keys[string(e.Key)]; c != nil {
		return c
	}
	if r.passed = sum(r.passed, e.Age); len(r.keys) >= freeKeys && r.passed < admission {
		return nil
	}
	if r.passed = 0; r.keys == nil {
		r.keys = make(summary)
	}
	r.keys.makeRoom(maxShardKeys)
	return r.keys.of(string(e.Key))
}

func (r *recentWaits) take() (keys summary) {
	keys, *r = r.keys, recentWaits{}
	return keys
}

// window sums up a sliding time. It covers that time and the start of the bucket before it.
type window struct {
	length, step time.Duration
	// buckets are sorted by time, oldest first.
	buckets []bucket
}

type bucket struct {
	until lockcore.Instant
	keys  summary
}

func hourWindow() window { return window{length: time.Hour, step: 5 * time.Minute} }

func dayWindow() window { return window{length: 24 * time.Hour, step: time.Hour} }

func (w *window) expire(now lockcore.Instant) {
	w.buckets = slices.DeleteFunc(w.buckets, func(b bucket) bool { return now.Since(b.until) >= w.length })
}

func (w *window) add(now lockcore.Instant, waits summary) {
	if len(w.buckets) == 0 || now >= w.buckets[len(w.buckets)-1].until {
		w.expire(now)
		w.buckets = append(w.buckets, bucket{now.Add(w.step), make(summary)})
	}
	keys := w.buckets[len(w.buckets)-1].keys
	keys.merge(waits)
	keys.makeRoom(maxBucketKeys)
}

func (w *window) total(now lockcore.Instant) summary {
	w.expire(now)
	all := make(summary)
	for _, b := range w.buckets {
		all.merge(b.keys)
	}
	return all
}

// Contended returns up to limit keys with the greatest total wait in the last hour, and in the last
// day. may selects keys, unless it is nil.
func (h *History) Contended(limit int, may func(key []byte) bool) (hour, day []*Contention) {
	h.awaitLoaded()
	h.collect()
	rank := func(w *window) []*Contention {
		h.mu.Lock()
		all := w.total(h.env.Now())
		h.mu.Unlock()
		maps.DeleteFunc(all, func(key string, _ *Contention) bool { return may != nil && !may([]byte(key)) })
		return slices.SortedFunc(maps.Values(all), byTotal)[:min(len(all), limit)]
	}
	return rank(&h.hour), rank(&h.day)
}
