//go:build unix

package conformance

import (
	"slices"
	"sync"
)

// mailbox is a queue that never blocks, so that a reader cannot stall the process that it reads.
type mailbox[T any] struct {
	mu      sync.Mutex
	items   []T
	ignores func(T) bool // or nil
}

func (m *mailbox[T]) put(item T) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ignores == nil || !m.ignores(item) {
		m.items = append(m.items, item)
	}
}

// ignore drops the items that match, now and later.
func (m *mailbox[T]) ignore(matches func(T) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.items, m.ignores = slices.DeleteFunc(m.items, matches), matches
}

func (m *mailbox[T]) take() (item T, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if ok = len(m.items) > 0; ok {
		item, m.items = m.items[0], m.items[1:]
	}
	return item, ok
}

// await takes the next item. If none comes in time, its error wraps missing.
func (m *mailbox[T]) await(p *play, missing error) (item T, err error) {
	err = p.poll(func() error {
		var ok bool
		if item, ok = m.take(); !ok {
			return missing
		}
		return nil
	})
	return item, err
}
