package shards

import (
	"bytes"
	"context"
	"slices"
	"sort"

	"github.com/caddylock/caddylock/lockcore"
)

// Directory is a page of keys and groups of keys, in byte order.
type Directory struct {
	Entries []DirectoryEntry
	// More reports whether a next page exists. Its [Listing.After] is the last entry's Name.
	More bool
	// Total counts the selected keys on all pages.
	Total int
}

// DirectoryEntry is one key, or a group of keys with a common prefix.
type DirectoryEntry struct {
	// Name is the key, or the group's prefix including the delimiter.
	Name string
	// Keys and Waiters count the entry's selected keys and their waiters.
	Keys, Waiters int
	// Lock describes one of the entry's keys.
	Lock Lock
}

// Browse returns a sorted page. Unless delimiter is empty, it groups the keys that are equal up to
// the first delimiter after the prefix. It fails only if ctx ends.
//
// A sorted index would slow down every grant. So Browse reads all keys, in short batches, and keeps
// only one page in memory.
func (set *Set) Browse(ctx context.Context, l Listing, delimiter string) (Directory, error) {
	b := browser{listing: selection{Listing: l}, delimiter: []byte(delimiter)}
	for i := range set.shards {
		if !b.listing.enter(ctx, &set.shards[i]) {
			continue
		}
		for cursor := lockcore.Place(0); cursor < lockcore.End; {
			set.shards[i].read(func(t *lockcore.Table, at lockcore.Instant) { cursor = b.read(t, at, cursor) })
			if err := ctx.Err(); err != nil {
				return Directory{}, err
			}
		}
	}
	page := Directory{More: b.more, Total: b.total}
	for _, entry := range b.first {
		page.Entries = append(page.Entries, *entry)
	}
	return page, nil
}

// browser collects a page from keys that arrive in any order.
type browser struct {
	listing   selection
	delimiter []byte
	// first holds the smallest names so far, sorted. A name that drops out can never return, so the
	// counts of the remaining entries are complete.
	first []*DirectoryEntry
	more  bool
	total int
}

// read adds one batch of a table's keys.
func (b *browser) read(t *lockcore.Table, now lockcore.Instant, from lockcore.Place) (next lockcore.Place) {
	return t.ScanKeys(from, func(key []byte, held bool, waiters int) {
		if !b.listing.matches(key, held, waiters > 0) {
			return
		}
		b.total++
		entry := b.entry(b.nameOf(key))
		if entry == nil {
			return
		}
		if entry.Keys == 0 {
			seen, _, _ := t.Look(now, key, 0)
			entry.Lock = lockOf(&seen)
		}
		entry.Keys++
		entry.Waiters += waiters
	})
}

// nameOf returns the prefix of the key's group, or the key if it belongs to none.
func (b *browser) nameOf(key []byte) []byte {
	start := len(b.listing.Prefix)
	if i := bytes.Index(key[start:], b.delimiter); i >= 0 && len(b.delimiter) > 0 {
		return key[:start+i+len(b.delimiter)]
	}
	return key
}

// entry finds or adds the entry for a name. It returns nil if the name belongs to another page.
func (b *browser) entry(name []byte) *DirectoryEntry {
	n := len(b.first)
	if string(name) <= b.listing.After || b.more && string(name) > b.first[n-1].Name {
		return nil
	}
	i := sort.Search(n, func(i int) bool { return b.first[i].Name >= string(name) })
	if i < n && b.first[i].Name == string(name) {
		return b.first[i]
	}
	entry := &DirectoryEntry{Name: string(name)}
	b.first = slices.Insert(b.first, i, entry)
	if n == max(1, b.listing.Limit) {
		b.first, b.more = b.first[:n], true
	}
	return entry
}
