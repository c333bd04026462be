package history

import (
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// unsaved is what the history has gained since the last batch.
type unsaved struct {
	// points counts from the end of its list.
	points  int
	waits   summary
	periods bool
}

func newUnsaved() unsaved { return unsaved{waits: make(summary)} }

// batch is the content of one save. Its records are encoded later, outside the history's mutex.
type batch struct {
	records [levels][]*Record
	others  []entry
	mark    mark
	// notable reports whether it has records or periods, which are worth a sync.
	notable bool
}

// takeBatch returns the whole history, or only what is new since the last call.
func (h *History) takeBatch(whole bool) *batch {
	h.SettlePools()
	granted, waited := h.shards.Grants()

	h.mu.Lock()
	defer h.mu.Unlock()
	now, wall := h.env.Now(), h.env.Wall()
	news := h.unsaved
	h.unsaved = newUnsaved()

	b := &batch{mark: mark{Time: stampOf(wall), KnownSince: stampOf(h.coverage.KnownSince), Thinned: stampOf(h.archive.thinnedUntil)}}
	if now.Since(h.series.stepStart) >= time.Second {
		b.mark.Step = storePoint(h.series.soFar(now, wall, granted, waited))
	}

	if whole {
		news = unsaved{points: maxPoints, periods: true}
		b.addWindow(&h.hour, now, wall)
		b.addWindow(&h.day, now, wall)
		for _, s := range h.archive.shelves {
			b.records[s.level] = append(b.records[s.level], s.records...)
		}
	}

	h.describeRunning()
	for _, p := range h.processes {
		b.addProcess(p, whole)
	}
	for _, p := range last(h.series.points, news.points) {
		b.others = append(b.others, entry{Point: storePoint(p)})
	}
	if len(news.waits) > 0 {
		b.others = append(b.others, entry{Waits: storeWaits(wall, 0, news.waits)})
	}
	if news.periods {
		b.others = append(b.others, entry{Periods: storePeriods(h.coverage.Periods), Idle: storePeriods(h.coverage.Idle), Undone: storePeriods(h.undone)})
		b.notable = true
	}
	return b
}

// addProcess adds what the file lacks of a process. A whole batch has the records already. The line of the
// process follows them, so that a torn file never claims records that it lacks.
func (b *batch) addProcess(p *process, whole bool) {
	about := p.about.Load()
	stored := &storedProcess{ID: p.id, Own: p.own, Count: p.count, description: *about}
	if !whole {
		if p.count == p.saved.count && about == p.saved.about {
			return
		}
		for r := range p.index.between(p.saved.count, p.count) {
			b.records[r.level] = append(b.records[r.level], r)
			b.notable = true
		}
		if p.saved.about != nil && p.saved.about.Times.equal(about.Times) {
			stored.Times = nil
		}
	}
	p.saved.count, p.saved.about = p.count, about
	b.others = append(b.others, entry{Process: stored})
}

func (b *batch) addWindow(w *window, now lockcore.Instant, wall time.Time) {
	for _, bucket := range w.buckets {
		start := wall.Add(time.Duration(bucket.until-now) - w.step)
		b.others = append(b.others, entry{Waits: storeWaits(start, w.length, bucket.keys)})
	}
}

func storePeriods(periods []Period) (stored []storedPeriod) {
	for _, p := range periods {
		stored = append(stored, storedPeriod{stampOf(p.From), stampOf(p.Until), p.Other, p.Cut})
	}
	return stored
}

// entries yields the lines of the batch, the mark last.
func (b *batch) entries(yield func(*entry) bool) {
	for _, records := range b.records {
		for _, r := range records {
			if !yield(entryOf(r)) {
				return
			}
		}
	}
	for i := range b.others {
		if !yield(&b.others[i]) {
			return
		}
	}
	yield(&entry{Mark: &b.mark})
}

// counting has the saved records whose count of similar acquires can still grow, with the saved count.
type counting map[*Record]int

// update adds the counts that have grown to a batch, and begins to follow the batch's records.
func (c counting) update(b *batch) {
	grown := make(map[uint64]int)
	for r, saved := range c {
		if count := r.Similar(); count > saved {
			grown[r.Number], c[r] = count, count
		} else if b.mark.Time.time().Sub(r.Until).Abs() > 2*burstLength {
			delete(c, r)
		}
	}
	if len(grown) > 0 {
		b.others = append(b.others, entry{Similar: grown})
	}

	for _, records := range b.records {
		for _, r := range records {
			if r.similar != nil && r.origin.own {
				c[r] = r.Similar()
			}
		}
	}
}
