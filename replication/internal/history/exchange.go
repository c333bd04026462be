package history

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"hash/fnv"
	"time"

	"github.com/caddylock/caddylock/lockcore"
)

// A node copies the history of its peers in pages:
//
//	Question ─► how far it knows each process ─► the peer's Answer ─► a page ─► Take
//
// A question is questionPrefix and JSON. A page has the lines of the file: for each process with news, the
// missing records in order and then the process itself, and at last a mark. Both are part of the peer protocol.
//
// A question grows with every start of a node, and is repeated all the time. So a brief question lists only the
// processes that may still run, and has a digest of the others. A peer with another digest returns no page.

const (
	// CopyInterval is how often a node asks each peer for news.
	CopyInterval = 2 * time.Second
	// PageBytes is the most that a page takes, unless a single record needs more. A whole file at once would
	// fill a slow link for seconds, and the heartbeats would wait behind it.
	PageBytes = 64 << 10
	// markBytes is the room that a page keeps for its mark.
	markBytes = 128

	// questionPrefix is not JSON, so a release that keeps no copies rejects the question.
	questionPrefix = "history "
	// briefPrefix begins a brief question. A release that knows no digest rejects it.
	briefPrefix = "history-brief "
	// maxSilence is how long a brief question lists a process after its last news.
	maxSilence = time.Minute
)

// progress says how far a node knows one process.
type progress struct {
	Count   uint64 `json:"count,omitempty"`
	Version uint64 `json:"version,omitempty"`
}

type question struct {
	Known map[uint64]progress `json:"known"`
	// Others is the digest of a brief question.
	Others uint64 `json:"others,omitempty"`
}

// IsQuestion reports whether a peer's question is for [History.Answer].
func IsQuestion(text []byte) bool {
	return bytes.HasPrefix(text, []byte(questionPrefix)) || bytes.HasPrefix(text, []byte(briefPrefix))
}

// Question returns what to ask a peer. Do not ask while the history [History.IsLoading].
func (h *History) Question() []byte {
	return h.question(questionPrefix, func(*process) bool { return true })
}

// BriefQuestion is a shorter [History.Question]. Ask that one if the answer to this one is no page.
func (h *History) BriefQuestion() []byte {
	since := stampOf(h.env.Wall().Add(-maxSilence))
	return h.question(briefPrefix, func(p *process) bool { return p == h.running || p.about.Load().Time > since })
}

func (h *History) question(prefix string, lists func(*process) bool) []byte {
	q := question{Known: make(map[uint64]progress)}
	h.mu.Lock()
	for _, p := range h.processes {
		if lists(p) {
			q.Known[p.id] = progress{p.count, p.about.Load().Version}
		}
	}
	q.Others = h.processes.digestWithout(q.Known)
	h.mu.Unlock()

	text, _ := json.Marshal(q) // Its fields cannot fail.
	return append([]byte(prefix), text...)
}

// digestWithout is equal on two nodes that know the same of all processes but the listed ones.
func (list processes) digestWithout(listed map[uint64]progress) (digest uint64) {
	var fields []byte
	sum := fnv.New64a()
	for _, p := range list {
		if _, found := listed[p.id]; found {
			continue
		}
		fields = fields[:0]
		for _, field := range []uint64{p.count, p.about.Load().Version, p.id} {
			fields = binary.BigEndian.AppendUint64(fields, field)
		}
		sum.Reset()
		_, _ = sum.Write(fields) // A hash cannot fail.
		digest += sum.Sum64()
	}
	return digest
}

// Answer returns a page of up to maxBytes with what the asking node lacks. It returns nil for an invalid
// question, and for a brief one that does not suffice. While the file is still being read, the page says that
// more follows.
func (h *History) Answer(text []byte, maxBytes int) []byte {
	var q question
	text, isBrief := bytes.CutPrefix(text, []byte(briefPrefix))
	if json.Unmarshal(bytes.TrimPrefix(text, []byte(questionPrefix)), &q) != nil {
		return nil
	}

	loading := h.IsLoading()
	h.SettlePools()
	h.mu.Lock()
	if isBrief && q.Others != h.processes.digestWithout(q.Known) {
		h.mu.Unlock()
		return nil
	}
	h.describeRunning()
	var news []storedProcess
	var origins []*process
	for _, p := range h.processes {
		known, listed := q.Known[p.id]
		if isBrief && !listed {
			continue
		}
		about := p.about.Load()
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
	// advances reports whether the page has something that the next one will not repeat. Until then, a line of any
	// size fits. The description of the running process does not count, because each page has a new one.
	advances bool
	// full reports whether something was left out.
	full bool
}

// writeProcess adds the records of p after a sequence number as far as they fit, and then whole, which
// describes all of them.
func (h *History) writeProcess(page *pageWriter, p *process, whole storedProcess, after uint64) {
	closing := appendEntry(nil, &entry{Process: &whole})
	fits := func(line []byte) bool {
		return !page.advances || len(page.lines)+len(line)+len(closing) <= page.room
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
		after, page.advances = r.sequence, true
	}
	page.lines = append(page.lines, closing...)
	page.advances = page.advances || p != h.running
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

// Take adds a peer's page to the history, and reports whether the peer has more. It ignores an answer that
// is no page.
func (h *History) Take(page []byte) (more, isPage bool) {
	var entries []entry
	for line := range bytes.Lines(page) {
		e, valid := parseEntry(line)
		if !valid {
			return false, false
		}
		entries = append(entries, e)
	}
	if len(entries) == 0 || entries[len(entries)-1].Mark == nil {
		return false, false
	}
	end := entries[len(entries)-1].Mark

	h.taking.Lock()
	defer h.taking.Unlock()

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
	return end.More, true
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
