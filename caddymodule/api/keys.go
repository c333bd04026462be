package api

import (
	"cmp"
	"encoding/base64"
	"net/http"
	"strconv"
	"strings"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/typo"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/role"
)

// Default and maximum numbers of keys in a response.
const (
	defaultPageSize  = 100
	maxPageSize      = 10_000
	defaultContended = 10
	maxContended     = 100
)

// keyPath is the path prefix for a single key.
const keyPath = "/keys/"

// cursor encodes the last key of a page so that it needs no escaping in a query.
var cursor = base64.RawURLEncoding

func serveKeys(v *view, w http.ResponseWriter, r *http.Request) error {
	l, err := parseListing(r, maxPageSize)
	if err != nil {
		return err
	}
	locks, more, err := v.node.Locks(r.Context(), v.restrict(l))
	if err != nil {
		return nil // The client is gone.
	}
	page := adminapi.Page{Source: source(v.node), Keys: v.locksOf(locks)}
	if len(locks) == 0 {
		page.Warning = typo.InPrefix(l.Prefix)
	}
	for i := range page.Keys {
		v.addHolds(&page.Keys[i], 0, holdsPerListedKey)
	}
	page.Keys = fitting(page.Keys, l.Limit)
	page.More = more || len(page.Keys) < len(locks)
	if page.More {
		page.After = cursor.EncodeToString([]byte(locks[len(page.Keys)-1].Key))
	}
	return writeJSON(w, page)
}

// parseListing returns the selection in the query. more lists further allowed parameters.
func parseListing(r *http.Request, maxLimit int, more ...string) (l replication.Listing, err error) {
	p, err := parseParameters(r, append([]string{"prefix", "after", "limit", "held", "waiting", "holder"}, more...)...)
	if err != nil {
		return l, err
	}
	after, err := p.after()
	if err != nil {
		return l, err
	}
	l.Prefix, l.After = p.Get("prefix"), after
	if holder := p.Get("holder"); holder != "" {
		l.Holder = namedHolder(holder)
	}
	if l.Limit, err = p.number("limit", defaultPageSize, maxLimit); err != nil {
		return l, err
	}
	if l.Held, err = p.optionalBool("held"); err != nil {
		return l, err
	}
	l.Waiting, err = p.optionalBool("waiting")
	return l, err
}

func serveContended(v *view, w http.ResponseWriter, r *http.Request) error {
	p, err := parseParameters(r, "limit")
	if err != nil {
		return err
	}
	limit, err := p.number("limit", defaultContended, maxContended)
	if err != nil {
		return err
	}
	longest, crowded := v.contended(limit)
	return writeJSON(w, adminapi.Contended{Source: source(v.node), Longest: v.withFirstWaiters(longest), Crowded: v.withFirstWaiters(crowded)})
}

// withFirstWaiters converts locks, and names the first waiter of each that still has one.
func (v *view) withFirstWaiters(list []replication.Lock) []adminapi.Lock {
	locks := v.locksOf(list)
	for i := range list {
		if first := v.firstWaiter(list[i].Key); first != nil {
			locks[i].First = first
			locks[i].FirstWaiter = &first.Owner
		}
	}
	return locks
}

func serveKey(v *view, w http.ResponseWriter, r *http.Request) error {
	key, p, err := parseKey(r, "after", "limit")
	if err != nil {
		return err
	}
	after, err := strconv.ParseUint(cmp.Or(p.Get("after"), "0"), 10, 64)
	if err != nil {
		return errorf(http.StatusBadRequest, "invalid after %q; use the last token of the previous page", p.Get("after"))
	}
	limit, err := p.number("limit", replication.MaxListedHolders, replication.MaxListedHolders)
	if err != nil {
		return err
	}
	lock, queue, err := v.lock(key)
	if err != nil {
		return err
	}
	detail := adminapi.Detail{
		Source: source(v.node), Lock: v.lockOf(&lock), Queue: fitting(v.waitersOf(queue), maxOrdinaryLimit),
		MayForceRelease: v.mayForceRelease(key), MayRemoveWaiters: v.mayRemoveWaiters(key),
	}
	v.addHolds(&detail.Lock, after, limit)
	if detail.Role == string(role.Standby) {
		for i := range detail.Queue {
			detail.Queue[i].Away = false // Only the active node knows whether a waiter is connected.
		}
	}
	return writeJSON(w, detail)
}

// parseKey returns the key from the path or the query. more lists further allowed parameters.
func parseKey(r *http.Request, more ...string) (string, parameters, error) {
	p, err := parseParameters(r, append([]string{"key"}, more...)...)
	if err != nil {
		return "", p, err
	}
	key := strings.TrimPrefix(r.URL.Path, keyPath)
	switch {
	case key != "" && p.Get("key") != "":
		return "", p, errorf(http.StatusBadRequest, "key given in both the path and the query; use only one")
	case key == "":
		key = p.Get("key")
	}
	if key == "" {
		return "", p, errorf(http.StatusBadRequest, "missing key; put it in the path, percent-encoded, or in ?key=")
	}
	return key, p, nil
}
