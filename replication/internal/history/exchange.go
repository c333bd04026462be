package history

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// A node copies the history of its peers in pages:
//
//	Question ─► how far it knows each process ─► the peer's Answer ─► a page ─► Take
//
// A question is questionPrefix and JSON. A page has the lines of the file: for each process with news, the
// missing records in order and then the process itself, and at last a mark. Both are part of the peer protocol.

const (
	// CopyInterval is the pause after a node has got all that its peers know.
	CopyInterval = 2 * time.Second
	// PageBytes is the most that a page takes, unless a single record needs more. A whole file at once would
	// fill a slow link for seconds, and the heartbeats would wait behind it.
	PageBytes = 64 << 10
	// markBytes is the room that a page keeps for its mark.
	markBytes = 128

	// questionPrefix is not JSON, so a release that keeps no copies rejects the question.
	questionPrefix = "history "
)

// progress says how far a node knows one process.
type progress struct {
	Count   uint64 `json:"count,omitempty"`
	Version uint64 `json:"version,omitempty"`
}

type question struct {
	Known map[uint64]progress `json:"known"`
}

// IsQuestion reports whether a peer's question is for [History.Answer].
func IsQuestion(text []byte) bool { return bytes.HasPrefix(text, []byte(questionPrefix)) }

// Question returns what to ask a peer. Do not ask while the history [History.IsLoading].
func (h *History) Question() []byte {
	q := question{Known: make(map[uint64]progress)}
	h.mu.Lock()
	for _, p := range h.processes {
		q.Known[p.id] = progress{p.count, p.about.Load().Version}
	}
	h.mu.Unlock()

	text, _ := json.Marshal(q) // Its fields cannot fail.
	return append([]byte(questionPrefix), text...)
}

// Answer returns a page of up to maxBytes with what the asking node lacks, or nil for an invalid question.
// While the file is still being read, the page says that more follows.
func (h *History) Answer(text []byte, maxBytes int) []byte {
	var q question
	if json.Unmarshal(bytes.TrimPrefix(text, []byte(questionPrefix)), &q) != nil {
		return nil
	}

	loading := h.IsLoading()
	h.SettlePools()
	h.mu.Lock()
	h.describeRunning()
	var news []storedProcess
	var origins []*process
	for _, p := range h.processes {
		known, about := q.Known[p.id], p.about.Load()
		if p.count > known.Count || about.Version > known.Version {
			news = append(news, storedProcess{ID: p.id, Count: p.count, description: *about})
			origins = append(origins, p)
		}
	}
	h.mu.Unlock()

	page := pageWriter{room: maxBytes - markBytes}
	for i, p := range origins {
		if !page.full {
			h.writeProcess(&page, p, news[i], q.Known[p.id].Count)
		}
	}

	h.mu.Lock()
	end := mark{Time: stampOf(h.env.Wall()), Thinned: stampOf(h.archive.thinnedUntil), More: page.full || loading}
	h.mu.Unlock()
	return appendEntry(page.lines, &entry{Mark: &end})
}

// pageWriter collects the lines of a page.
type pageWriter struct {
	lines []byte
	room  int
	// full reports whether something was left out.
	full bool
}

// writeProcess adds the records of p after a sequence number as far as they fit, and then whole, which
// describes all of them.
func (h *History) writeProcess(page *pageWriter, p *process, whole storedProcess, after uint64) {
	closing := appendEntry(nil, &entry{Process: &whole})
	fits := func(line []byte) bool {
		return len(page.lines) == 0 || len(page.lines)+len(line)+len(closing) <= page.room
	}
	if !fits(nil) {
		page.full = true
		return
	}

	for r := h.recordAfter(p, after, whole.Count); r != nil; r = h.recordAfter(p, after, whole.Count) {
		stored := storeCopy(r)
		stored.Age = h.env.Now().Since(r.made)
		line := appendEntry(nil, &entry{Copy: stored})
		if !fits(line) {
			page.full = true
			whole.Count, whole.Partial = after, true
			closing = appendEntry(nil, &entry{Process: &whole})
			break
		}
		page.lines = append(page.lines, line...)
		after = r.sequence
	}
	page.lines = append(page.lines, closing...)
}

// recordAfter returns the first record of p within a range of sequence numbers, or nil.
func (h *History) recordAfter(p *process, after, upTo uint64) *Record {
	h.mu.Lock()
	defer h.mu.Unlock()
	for r := range p.index.between(after, upTo) {
		return r
	}
	return nil
}

// Take adds a peer's page to the history, and reports whether the peer has more. It ignores any other
// answer. Only one goroutine may call it.
func (h *History) Take(page []byte) (more bool) {
	var entries []entry
	for line := range bytes.Lines(page) {
		e, valid := parseEntry(line)
		if !valid {
			return false
		}
		entries = append(entries, e)
	}
	if len(entries) == 0 || entries[len(entries)-1].Mark == nil {
		return false
	}
	end := entries[len(entries)-1].Mark

	// First, so that no reader sees a time covered without learning that records of it were dropped.
	h.mu.Lock()
	h.archive.noteDropped(min(end.Thinned, end.Time).time()) // Otherwise two nodes could pass a future time to and fro.
	h.mu.Unlock()

	for i := range entries {
		if e := &entries[i]; e.Copy != nil {
			h.takeCopy(e.Copy)
		} else if e.Process != nil {
			h.takeProcess(e.Process)
		}
	}

	if !end.More { // A process that is forgotten halfway would begin again with the next page.
		h.mu.Lock()
		defer h.mu.Unlock()
		h.processes.prune(h.running)
	}
	return end.More
}

// takeCopy holds the mutex for only one record, because decisions wait for it.
func (h *History) takeCopy(stored *storedCopy) {
	r := stored.record()
	r.made = h.env.Now() - lockcore.Instant(max(0, stored.Age))

	h.mu.Lock()
	defer h.mu.Unlock()
	r.origin = h.processes.get(stored.Process, false, stored.Node)
	switch {
	case !stored.known():
		h.archive.noteDropped(r.Until)
	case r.sequence > r.origin.count && !h.archive.has(r):
		r.origin.index.add(r)
		h.archive.add(r)
	}
}

func (h *History) takeProcess(stored *storedProcess) {
	h.mu.Lock()
	defer h.mu.Unlock()
	p := h.processes.get(stored.ID, false, stored.Node)
	if p == h.running {
		return
	}
	p.count = max(p.count, stored.Count)

	known, offered := p.about.Load(), stored.description
	if offered.Version < known.Version || offered.Times == nil {
		return
	}
	if stored.Partial { // The new periods must wait for their records. But those may be unconfirmed already.
		offered.Version, offered.Time = known.Version, known.Time
		offered.Times = &times{known.Times.Periods, known.Times.Idle, offered.Times.Undone}
	}
	p.about.Store(&offered)
	p.moveTo(h.address)
}
