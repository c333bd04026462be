package history

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// past is what the file says about earlier processes.
type past struct {
	// now and wall are one moment on both clocks.
	now  lockcore.Instant
	wall time.Time

	// records are in the order of the file, until fillArchive takes them.
	records   []*Record
	archive   archive
	processes processes
	// unnamed gets the records and periods of a release that knew no processes.
	unnamed               *process
	similar               map[uint64]int
	hour, day             window
	points                []Point
	periods, idle, undone []storedPeriod
	mark                  mark
}

// Restore puts the content of a file before what this process has recorded. It restores all that it
// can read, and the error describes the rest.
func (h *History) Restore(file []byte) error {
	lines, ok := bytes.CutPrefix(file, []byte(magic))
	if !ok {
		return errors.New("the file is damaged or from a later release")
	}

	p := &past{
		now: h.env.Now(), wall: h.env.Wall(), similar: make(map[uint64]int),
		archive: archive{maxBytes: h.env.Options().MaxHistory}, hour: hourWindow(), day: dayWindow(),
		unnamed: newOwnProcess(h.env.Wall()),
	}
	damaged := p.read(lines)
	p.completeProcesses()
	h.prepend(p)

	if damaged > 0 {
		return fmt.Errorf("damaged lines: %d", damaged)
	}
	return nil
}

// read applies the lines, and counts the damaged ones. Those after the last mark do not count, because
// a crash can leave them, and the history does not claim to know their time.
func (p *past) read(lines []byte) (damaged int) {
	invalid := 0
	for line := range bytes.Lines(lines) {
		e, valid := parseEntry(line)
		if !valid {
			invalid++
			continue
		}

		p.apply(&e)
		if e.Mark != nil && invalid > damaged {
			damaged = invalid
			p.archive.noteDropped(e.Mark.Time.time())
		}
	}

	p.fillArchive()
	p.archive.noteDropped(p.mark.Thinned.time())
	for _, s := range p.archive.shelves {
		for _, r := range s.records {
			if r.origin.own {
				r.restoreSimilar(p.similar[r.Number])
			}
		}
	}
	if p.mark.Step != nil {
		p.points = append(p.points, p.mark.Step.point())
	}
	return damaged
}

func (p *past) apply(e *entry) {
	switch {
	case e.Record != nil && e.Record.known():
		p.addRecord(e.Record, true, "")
	case e.Copy != nil && e.Copy.known():
		p.addRecord(&e.Copy.storedRecord, false, e.Copy.Node)
	case e.Process != nil:
		p.setProcess(e.Process)
	case e.Similar != nil:
		maps.Copy(p.similar, e.Similar)
	case e.Point != nil:
		p.points = append(p.points, e.Point.point())
		p.mark.Step = nil // The point includes it.
	case e.Waits != nil && !erases(p.archive.maxBytes):
		p.addWaits(e.Waits)
	case e.Periods != nil, e.Idle != nil:
		p.periods, p.idle, p.undone = e.Periods, e.Idle, e.Undone
	case e.Mark != nil:
		p.mark = *e.Mark
	}
}

func (p *past) addRecord(stored *storedRecord, own bool, node string) {
	r := stored.record()
	r.made = p.now - lockcore.Instant(max(0, p.wall.Sub(r.wallTime())))
	if stored.Process == 0 {
		p.unnamed.adopt(r)
	} else {
		r.origin = p.processes.get(stored.Process, own, node)
	}
	p.records = append(p.records, r)
}

// fillArchive adds the records oldest first. In the file, old copies can follow new records, and each of them
// would move all newer records of its shelf.
func (p *past) fillArchive() {
	slices.SortStableFunc(p.records, func(a, b *Record) int { return cmp.Compare(a.made, b.made) })
	for _, r := range p.records {
		if !p.archive.has(r) { // A copy comes twice if a crash has torn off the line of its process.
			p.archive.add(r)
		}
	}
	p.records = nil
}

func (p *past) setProcess(stored *storedProcess) {
	known := p.processes.get(stored.ID, stored.Own, stored.Node)
	known.count = stored.Count
	about := stored.description
	about.Times = cmp.Or(about.Times, known.about.Load().Times)
	known.about.Store(&about)
}

// completeProcesses lets the peers copy all that was read.
func (p *past) completeProcesses() {
	if p.unnamed.count > 0 || (len(p.processes) == 0 && p.mark.Time != 0) {
		about := *p.unnamed.about.Load()
		about.Version, about.Time, about.Times = 1, p.mark.Time, &times{p.periods, p.idle, p.undone}
		p.unnamed.about.Store(&about)
		p.processes = append(p.processes, p.unnamed)
	}

	for _, s := range p.archive.shelves {
		for _, r := range s.records {
			r.origin.index.slots = append(r.origin.index.slots, slot{r.sequence, r})
			if r.origin.own { // The line of its process may be torn off, and no peer may have the record.
				r.origin.count = max(r.origin.count, r.sequence)
			}
		}
	}
	for _, known := range p.processes {
		slices.SortFunc(known.index.slots, func(a, b slot) int { return cmp.Compare(a.sequence, b.sequence) })
	}
	p.processes.prune(nil)
}

func (p *past) addWaits(waits *storedWaits) {
	age := max(0, p.wall.Sub(waits.Time.time()))
	for _, w := range []*window{&p.hour, &p.day} {
		if cmp.Or(waits.Window, w.length) == w.length && age < w.length+w.step {
			w.add(p.now-lockcore.Instant(age), waits.summary())
		}
	}
}

// endedAt returns the periods, and cuts those that still went on at the last news of their process.
func endedAt(lastNews stamp, stored []storedPeriod) (periods []Period) {
	for _, s := range stored {
		if s.Until == 0 {
			s.Until = max(s.From, lastNews)
			s.Cut = true
		}
		periods = append(periods, Period{From: s.From.time(), Until: s.Until.time(), Other: s.Other, Cut: s.Cut, restored: true})
	}
	return periods
}

func (h *History) prepend(p *past) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.erased.Load() { // The limit may be restored already.
		p.archive.resize(0)
		p.hour, p.day = hourWindow(), dayWindow()
	}
	p.archive.resize(h.archive.maxBytes)
	p.archive.noteDropped(h.archive.thinnedUntil)
	for _, s := range h.archive.shelves {
		for _, r := range s.records {
			p.archive.add(r)
		}
	}
	p.archive.lastNumber = h.archive.lastNumber
	h.archive = p.archive

	h.processes = append(p.processes, h.processes...)
	h.processes.prune(h.running)
	for _, known := range h.processes {
		known.moveTo(h.address)
	}

	h.hour.buckets = append(p.hour.buckets, h.hour.buckets...)
	h.day.buckets = append(p.day.buckets, h.day.buckets...)
	h.series.points = last(slices.Concat(p.points, h.series.points), maxPoints)

	h.coverage.Periods = last(append(endedAt(p.mark.Time, p.periods), h.coverage.Periods...), maxPeriods)
	h.coverage.Idle = last(append(endedAt(p.mark.Time, p.idle), h.coverage.Idle...), maxPeriods)
	h.undone = last(append(endedAt(p.mark.Time, p.undone), h.undone...), maxPeriods)
	if p.mark.KnownSince != 0 {
		h.coverage.KnownSince = p.mark.KnownSince.time()
	}
}

// last returns up to n elements from the end of a list.
func last[T any](list []T, n int) []T { return list[max(0, len(list)-n):] }

// Export returns the content of a whole file, for a simulation, which cannot run the saver. planned says
// whether the node has stopped in order.
func (h *History) Export(planned bool) []byte {
	if planned {
		h.endPeriod()
	}
	file := []byte(magic)
	for e := range h.takeBatch(true).entries {
		file = appendEntry(file, e)
	}
	return file
}
