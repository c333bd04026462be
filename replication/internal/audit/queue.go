package audit

import "sync"

// queue holds the lines that are not written yet. It is a list of pooled nodes, so a busy trail leaves
// no garbage, and an idle one keeps no memory.
type queue struct {
	first, last *node
	size        int
}

type node struct {
	line line
	next *node
}

var nodes = sync.Pool{New: func() any { return new(node) }}

func (q *queue) add(l *line) {
	n := nodes.Get().(*node)
	n.line = *l

	if q.last == nil {
		q.first = n
	} else {
		q.last.next = n
	}
	q.last = n
	q.size++
}

// removeFirst needs a queue that is not empty.
func (q *queue) removeFirst() {
	n := q.first
	q.first = n.next
	if q.first == nil {
		q.last = nil
	}
	q.size--

	*n = node{}
	nodes.Put(n)
}
