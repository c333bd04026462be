package sim

import "time"

// timeline is the virtual clock and its queue of events. Simultaneous events run in the order in
// which they were scheduled, so a run depends only on its seed.
type timeline struct {
	now  time.Duration
	seq  uint64
	heap []heapEntry
}

// heapEntry is an event with its sort key. The heap does not use container/heap, which would
// allocate for every entry.
type heapEntry struct {
	at    time.Duration
	seq   uint64
	event *event
}

// event is a scheduled function. A cancelled event stays in the heap and is skipped.
type event struct{ run func() }

func (e *event) cancel() {
	if e != nil {
		e.run = nil
	}
}

func (d *heapEntry) before(o *heapEntry) bool { return d.at < o.at || d.at == o.at && d.seq < o.seq }

// after schedules run at d from now. A negative d is treated as 0.
func (t *timeline) after(d time.Duration, run func()) *event {
	e := &event{run: run}
	t.seq++
	t.push(heapEntry{at: t.now + max(0, d), seq: t.seq, event: e})
	return e
}

// step runs the next event that is due by limit. If there is none, it advances the clock to limit
// and returns false.
func (t *timeline) step(limit time.Duration) bool {
	for len(t.heap) > 0 && t.heap[0].at <= limit {
		next := t.pop()
		if next.event.run == nil {
			continue
		}
		t.now = next.at
		run := next.event.run
		next.event.run = nil
		run()
		return true
	}
	t.now = max(t.now, limit)
	return false
}

func (t *timeline) push(d heapEntry) {
	t.heap = append(t.heap, d)
	i := len(t.heap) - 1
	for i > 0 {
		parent := (i - 1) / 2
		if !d.before(&t.heap[parent]) {
			break
		}
		t.heap[i] = t.heap[parent]
		i = parent
	}
	t.heap[i] = d
}

func (t *timeline) pop() heapEntry {
	first := t.heap[0]
	last := len(t.heap) - 1
	moved := t.heap[last]
	t.heap[last] = heapEntry{}
	t.heap = t.heap[:last]
	if last > 0 {
		t.siftDown(moved)
	}
	return first
}

// siftDown fills the vacant root with d and restores the heap order.
func (t *timeline) siftDown(d heapEntry) {
	i := 0
	for {
		child := 2*i + 1
		if child >= len(t.heap) {
			break
		}
		if right := child + 1; right < len(t.heap) && t.heap[right].before(&t.heap[child]) {
			child = right
		}
		if !t.heap[child].before(&d) {
			break
		}
		t.heap[i] = t.heap[child]
		i = child
	}
	t.heap[i] = d
}
