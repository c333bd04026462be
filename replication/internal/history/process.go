package history

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"
)

// maxProcesses is how many processes a node knows. The records of a forgotten process stay, but are not
// passed on, and its time counts as unknown.
const maxProcesses = 256

// process is one run of a node, from its start to its end, as far as this node knows it. Records are counted
// by process, because their numbers follow the clock, and because an address can return with an empty disk.
type process struct {
	id uint64
	// own reports whether the process has used this node's data directory.
	own bool
	// about is never nil. A query reads it without the history's mutex.
	about atomic.Pointer[description]

	// count says how far this node knows the process. Each record up to this sequence number is in the
	// archive, or was dropped here or on its way here.
	count uint64
	// index finds the records for a peer or the saver without a search of the archive.
	index index
	// saved is what the file says about the process.
	saved struct {
		count uint64
		about *description
	}
}

// description says where a process ran, and which times its records cover. It must not be changed.
type description struct {
	// Version tells which of two descriptions is the later one, even if a clock has jumped.
	Version uint64 `json:"version,omitempty"`
	Node    string `json:"node,omitempty"`
	Started stamp  `json:"started,omitempty"`
	// Time is the moment up to which the records are complete. It is 0 until they have all arrived once.
	Time stamp `json:"time,omitempty"`
	// Times is nil in a line of the file if an earlier line has the same. Otherwise it is never nil.
	Times *times `json:"times,omitempty"`
}

// times has the periods of one process. Those without an end still went on at description.Time.
type times struct {
	Periods []storedPeriod `json:"periods,omitempty"`
	Idle    []storedPeriod `json:"idle,omitempty"`
	Undone  []storedPeriod `json:"undone,omitempty"`
}

func (t *times) equal(other *times) bool {
	return slices.Equal(t.Periods, other.Periods) && slices.Equal(t.Idle, other.Idle) && slices.Equal(t.Undone, other.Undone)
}

func newProcess(id uint64, own bool, about description) *process {
	p := &process{id: id, own: own}
	about.Times = cmp.Or(about.Times, new(times))
	p.about.Store(&about)
	return p
}

// newOwnProcess returns a process with an ID that no other one has.
func newOwnProcess(started time.Time) *process {
	return newProcess(max(1, rand.Uint64()), true, description{Started: stampOf(started)}) //nolint:gosec // it is no secret
}

// adopt makes r the next record of the process.
func (p *process) adopt(r *Record) {
	p.count++
	r.origin, r.sequence = p, p.count
}

// moveTo gives a process of this node's data directory the address that the node has now. The peers must
// learn of that, or they would answer for the old address with the same records.
func (p *process) moveTo(node string) {
	if about := *p.about.Load(); p.own && about.Node != node {
		about.Node = node
		about.Version++
		p.about.Store(&about)
	}
}

// processes lists the known processes.
type processes []*process

func (list processes) find(id uint64) *process {
	if i := slices.IndexFunc(list, func(p *process) bool { return p.id == id }); i >= 0 {
		return list[i]
	}
	return nil
}

// get returns the process with an ID, and adds it if it is missing.
func (list *processes) get(id uint64, own bool, node string) *process {
	p := list.find(id)
	if p == nil {
		p = newProcess(id, own, description{Node: node})
		*list = append(*list, p)
	}
	return p
}

// prune forgets the oldest processes of the address that has the most, so that a node that crashes again and
// again displaces only its own past. All nodes choose alike, or they would offer each other the same
// processes for ever. The running process stays.
func (list *processes) prune(running *process) {
	for len(*list) > maxProcesses {
		ofNode := make(map[string]int)
		for _, p := range *list {
			ofNode[p.about.Load().Node]++
		}
		others := slices.DeleteFunc(slices.Clone(*list), func(p *process) bool { return p == running })
		oldest := slices.MinFunc(others, func(p, q *process) int {
			a, b := p.about.Load(), q.about.Load()
			return cmp.Or(cmp.Compare(ofNode[b.Node], ofNode[a.Node]), cmp.Compare(a.Started, b.Started), cmp.Compare(p.id, q.id))
		})
		*list = slices.DeleteFunc(*list, func(p *process) bool { return p == oldest })
	}
}

// index lists the records of one process by their sequence numbers.
type index struct {
	slots []slot
	// empty counts the slots whose record was dropped.
	empty int
}

type slot struct {
	sequence uint64
	record   *Record
}

func (x *index) search(sequence uint64) (i int, found bool) {
	return slices.BinarySearchFunc(x.slots, sequence, func(s slot, sequence uint64) int { return cmp.Compare(s.sequence, sequence) })
}

func (x *index) add(r *Record) {
	i, _ := x.search(r.sequence)
	x.slots = slices.Insert(x.slots, i, slot{r.sequence, r})
}

func (x *index) remove(r *Record) {
	i, found := x.search(r.sequence)
	if !found || x.slots[i].record != r {
		return
	}
	x.slots[i].record = nil
	if x.empty++; 2*x.empty >= len(x.slots) {
		x.slots = slices.Clone(slices.DeleteFunc(x.slots, func(s slot) bool { return s.record == nil }))
		x.empty = 0
	}
}

// between yields the records after one sequence number, up to and including another.
func (x *index) between(after, upTo uint64) func(yield func(*Record) bool) {
	return func(yield func(*Record) bool) {
		for i, _ := x.search(after + 1); i < len(x.slots) && x.slots[i].sequence <= upTo; i++ {
			if r := x.slots[i].record; r != nil && !yield(r) {
				return
			}
		}
	}
}

// SetAddress tells the history the node's address among its peers, which is empty without peers.
func (h *History) SetAddress(node string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.address = node
	for _, p := range h.processes {
		p.moveTo(node)
	}
}

// describeRunning brings the description of the running process up to date. The caller holds the mutex.
func (h *History) describeRunning() {
	ofThisProcess := func(periods []Period) []storedPeriod {
		return storePeriods(slices.DeleteFunc(slices.Clone(periods), func(p Period) bool { return p.restored }))
	}
	mono, wall := h.env.Clock()
	about := *h.running.about.Load()
	// The file has an older version than the peers. With the uptime as the version, the last save still wins.
	about.Version = max(about.Version+1, uint64(max(0, mono))) //nolint:gosec // it is positive
	about.Time = stampOf(wall)
	about.Times = &times{ofThisProcess(h.coverage.Periods), ofThisProcess(h.coverage.Idle), ofThisProcess(h.undone)}
	h.running.about.Store(&about)
}

// Copied is the coverage of a process whose records this node has copied.
type Copied struct {
	Node string
	// Until is the moment up to which the copy is complete. The periods that still went on are cut there.
	Until time.Time
	Coverage
}

// Copies returns the coverage of the copies that a query with these [Query.Others] selects.
func (h *History) Copies(others func(node string) bool) (copies []Copied) {
	h.awaitLoaded()
	h.mu.Lock()
	all, self := slices.Clone(h.processes), h.address
	h.mu.Unlock()

	for _, p := range all {
		about := p.about.Load()
		if p.own || about.Time == 0 || !speaksFor(about.Node, self, others) {
			continue
		}
		c := Coverage{Started: about.Started.time(), Periods: endedAt(about.Time, about.Times.Periods), Idle: endedAt(about.Time, about.Times.Idle)}
		if i := slices.IndexFunc(c.Periods, func(p Period) bool { return p.Other == "" }); i >= 0 {
			c.KnownSince = c.Periods[i].From
		}
		copies = append(copies, Copied{about.Node, about.Time.time(), c})
	}
	return copies
}

func speaksFor(node, self string, others func(node string) bool) bool {
	return node == self || (others != nil && others(node))
}
