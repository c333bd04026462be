package api

import (
	"net/http"
	"strings"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

// maxDirectorySize is smaller than maxPageSize, because the node sorts a page under its mutexes.
const maxDirectorySize = 1000

// Directory is one page of keys and groups of keys, in byte order.
type Directory struct {
	adminapi.Source
	Entries []DirectoryEntry `json:"entries"`
	// Total counts the matching keys on all pages.
	Total int `json:"total"`
	// More reports whether there is a next page. Pass After as the parameter "after" to get it.
	More  bool   `json:"more"`
	After string `json:"after,omitempty"`
}

// DirectoryEntry has either a lock or a group. In a search for a holder, the holds of a lock are those that match.
type DirectoryEntry struct {
	Lock  *adminapi.Lock `json:"lock,omitempty"`
	Group *Group         `json:"group,omitempty"`
}

// Group stands for two or more keys.
type Group struct {
	// Key is the common prefix, including the delimiter.
	adminapi.Key
	Keys    int `json:"keys"`
	Waiters int `json:"waiters"`
}

func serveBrowse(v *view, w http.ResponseWriter, r *http.Request) error {
	node, ok := v.node.(extendedNode)
	if !ok {
		return errorf(http.StatusNotImplemented, "this node cannot sort its keys; ask for keys instead")
	}
	l, err := parseListing(r, maxDirectorySize, "delimiter", "contains")
	if err != nil {
		return err
	}
	l.Contains = r.URL.Query().Get("contains")
	if holder, ok := l.Holder.(namedHolder); ok {
		l.Holder = searchedHolder(strings.ToLower(string(holder)))
	}
	found, err := node.Browse(r.Context(), v.restrict(l), r.URL.Query().Get("delimiter"))
	if err != nil {
		return nil // The client is gone.
	}
	page := Directory{Source: source(v.node), Entries: v.entriesOf(found.Entries), Total: found.Total, More: found.More}
	for _, entry := range page.Entries {
		if entry.Lock != nil && l.Holder != nil {
			v.addMatches(entry.Lock, l.Holder)
		}
	}
	if found.More {
		page.After = cursor.EncodeToString([]byte(found.Entries[len(found.Entries)-1].Name))
	}
	return writeJSON(w, page)
}

func (v *view) entriesOf(list []replication.DirectoryEntry) []DirectoryEntry {
	entries := make([]DirectoryEntry, len(list))
	for i, e := range list {
		if e.Keys == 1 {
			entries[i].Lock = new(v.lockOf(&e.Lock))
		} else {
			entries[i].Group = &Group{Key: adminapi.KeyOf(e.Name), Keys: e.Keys, Waiters: e.Waiters}
		}
	}
	return entries
}
