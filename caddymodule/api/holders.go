package api

import (
	"cmp"
	"strings"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// holdsPerListedKey limits the holders of each key in a [adminapi.Page].
const holdsPerListedKey = 10

// maxMatches limits the holders of each key in a [Directory].
const maxMatches = 3

func sharingOf(limit lockcore.Limit) (s adminapi.Sharing) {
	s.Kind, s.MaxHolders = replication.KindOf(limit)
	return s
}

// holders returns a page of a key's holders. The caller has checked the operator's rights.
func (v *view) holders(key string, after uint64, limit int) (page replication.HolderPage) {
	if node, ok := v.node.(extendedNode); ok {
		return node.Holders(key, after, limit)
	}
	if page.Newest, _, _ = v.node.Lock(key); page.Newest.Token > after {
		page.Locks = []replication.Lock{page.Newest}
	}
	return page
}

// addHolds adds a page of holders to a lock that has several, or to any lock if the page is not the
// first. The holders may have changed since the lock was read, so it updates the lock to match.
func (v *view) addHolds(lock *adminapi.Lock, after uint64, limit int) {
	if lock.Holders <= 1 && after == 0 {
		return
	}
	page := v.holders(lock.Raw(), after, limit)
	if page.Newest.Token != 0 {
		lock.Hold, lock.Holders = v.lockOf(&page.Newest).Hold, page.Newest.Holders
	}
	lock.HoldList = &adminapi.HoldList{Holds: make([]adminapi.Hold, len(page.Locks)), MoreHolds: page.More}
	for i := range page.Locks {
		lock.Holds[i] = *v.lockOf(&page.Locks[i]).Hold
	}
}

// addMatches adds the first holders that a search has selected to a lock that has several. The lock itself
// describes the newest holder, which may be another client.
func (v *view) addMatches(lock *adminapi.Lock, search replication.OwnerFilter) {
	if lock.Holders <= 1 {
		return
	}
	lock.HoldList = &adminapi.HoldList{Holds: []adminapi.Hold{}}
	for after, more := uint64(0), true; more; {
		page := v.holders(lock.Raw(), after, replication.MaxListedHolders)
		for i := range page.Locks {
			held := &page.Locks[i]
			after = held.Token
			if !search.Selects(&held.Holder) {
				continue
			}
			if len(lock.Holds) == maxMatches {
				lock.MoreHolds = true
				return
			}
			lock.Holds = append(lock.Holds, *v.lockOf(held).Hold)
		}
		more = page.More
	}
}

// namedHolder selects the clients that have this identity, ID, name or address.
type namedHolder string

// Selects implements [replication.OwnerFilter].
func (text namedHolder) Selects(client *lockcore.Owner) bool {
	o := ownerOf(*client)
	return o.Is(string(text)) || o.HasName(string(text))
}

// searchedHolder selects the clients whose identity, name, address or note contains this lower-case text.
// An ID must be whole unless it has no name, because its random part would match short texts by chance.
type searchedHolder string

// Selects implements [replication.OwnerFilter].
func (text searchedHolder) Selects(client *lockcore.Owner) bool {
	o := ownerOf(*client)
	shown := strings.Join([]string{o.Identity, cmp.Or(o.ClientName, o.Client), wire.DisplayName(o.ClientName), o.Address, o.Note}, "\n")
	return strings.Contains(strings.ToLower(shown), string(text)) || strings.EqualFold(o.Client, string(text))
}
