package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
)

// hardKeys are keys that HTTP software tends to clean, decode or misinterpret.
var hardKeys = []string{
	"orders/42", "a//b", "//", "/", "a/", "/a", "../x", "x/../../status", "..", ".", "./a", "%2F", "%", "%zz", "a b", " ", "+",
	"a?b=c&d#e", `a\b"c`, "größe", "\xff", "a\xc3", "\x1b[31m", "\x7f", "events", strings.Repeat("k", 1024),
}

// inPath returns the path for key. It also encodes dots, which path cleaning could remove.
func inPath(key string) string {
	return "/lock/keys/" + strings.ReplaceAll(url.PathEscape(key), ".", "%2E")
}

func TestGetAndForceReleaseAcceptAnyKey(t *testing.T) {
	s := newServer(t)
	inQuery := func(key string) string { return "/lock/keys/?" + url.Values{"key": {key}}.Encode() }
	for _, key := range hardKeys {
		for _, path := range []string{inPath(key), inQuery(key)} {
			lock := s.acquire(key)
			var found adminapi.Detail
			if status := s.request(http.MethodGet, path, &found); status != http.StatusOK || found.Raw() != key || found.Token != lock.Token() {
				t.Fatalf("GET %s: got %d with key %q, want %q", path, status, found.Raw(), key)
			}
			var taken adminapi.Lock
			path += map[bool]string{true: "&", false: "?"}[strings.Contains(path, "?")] + fmt.Sprintf("token=%d", lock.Token())
			if status := s.request(http.MethodDelete, path, &taken); status != http.StatusOK || taken.Raw() != key {
				t.Fatalf("DELETE %s: got %d with key %q, want 200 with the requested key", path, status, taken.Raw())
			}
			if _, _, held := s.node.Lock(key); held {
				t.Fatalf("%q is still held", key)
			}
		}
	}
}

func TestSlashInPathNeedsNoEncoding(t *testing.T) {
	s := newServer(t)
	s.acquire("orders/eu/42")
	var found adminapi.Detail
	if status := s.request(http.MethodGet, "/lock/keys/orders/eu/42", &found); status != http.StatusOK || found.Text != "orders/eu/42" {
		t.Errorf("status %d, %q", status, found.Text)
	}
}

func TestKeyDetailHasHolderAndQueue(t *testing.T) {
	s := newServer(t)
	lock := s.acquire("k")
	s.addWaiter("k")
	s.addWaiter("k")
	var found adminapi.Detail
	s.request(http.MethodGet, "/lock/keys/k", &found)
	if found.Role != "active" || found.Token != lock.Token() || time.Duration(found.Lease) != time.Hour ||
		found.LeaseLeft <= 0 || found.LeaseLeft > found.Lease || found.Holder.Client == "" || found.Holder.Address == "" {
		t.Errorf("got lock %+v, %+v; want the holder with its lease of 1h", found, found.Hold)
	}
	if len(found.Queue) != 2 || found.Queue[0].Waited < found.Queue[1].Waited || found.Queue[0].WaitLeft != nil ||
		found.Queue[0].Client == found.Holder.Client {
		t.Errorf("got queue %+v, want two unlimited waiters in order", found.Queue)
	}
}

func TestForceReleaseGrantsNextWaiterAndIsLogged(t *testing.T) {
	s := newServer(t)
	lock := s.acquire("k")
	next := s.addWaiter("k")
	s.wantError(http.MethodDelete, "/lock/keys/k", http.StatusBadRequest,
		`invalid token ""; pass the token of the lock to release`)
	s.wantError(http.MethodDelete, "/lock/keys/k?token=1", http.StatusConflict, replication.ErrTaken.Error())
	var was adminapi.Lock
	if status := s.request(http.MethodDelete, fmt.Sprintf("/lock/keys/k?token=%d", lock.Token()), &was); status != http.StatusOK || was.Token != lock.Token() {
		t.Fatalf("status %d, %+v", status, was)
	}
	if err := <-next; err != nil {
		t.Error(err)
	}
	lines := s.log.FilterMessage("lock force-released").All()
	if len(lines) != 1 {
		t.Fatalf("got %d log lines, want 1", len(lines))
	}
	if fields := lines[0].ContextMap(); fields["key"] != "k" || fields["token"] != wire.FormatToken(lock.Token()) || !strings.HasPrefix(fields["by"].(string), "127.0.0.1:") {
		t.Errorf("got log fields %v, want the key, token and requester", fields)
	}
	s.wantError(http.MethodDelete, "/lock/keys/free?token=1", http.StatusNotFound, replication.ErrNotHeld.Error())
}

func TestKeysAreListedPageByPage(t *testing.T) {
	s := newServer(t)
	want := slices.Sorted(slices.Values(hardKeys))
	for _, key := range want {
		s.acquire(key)
	}
	var found []string
	for page := (adminapi.Page{More: true}); page.More; {
		after := page.After
		page = adminapi.Page{}
		if status := s.request(http.MethodGet, "/lock/keys?limit=3&after="+after, &page); status != http.StatusOK || len(page.Keys) > 3 {
			t.Fatalf("status %d, %d keys", status, len(page.Keys))
		}
		for _, lock := range page.Keys {
			found = append(found, lock.Raw())
		}
	}
	if slices.Sort(found); !slices.Equal(found, want) {
		t.Errorf("got keys %q, want %q", found, want)
	}
}

func TestKeyFilters(t *testing.T) {
	s := newServer(t)
	for _, key := range []string{"a/1", "a/2", "b/1"} {
		s.acquire(key)
	}
	s.addWaiter("a/2")
	for query, want := range map[string][]string{
		"":                           {"a/1", "a/2", "b/1"},
		"?prefix=a/":                 {"a/1", "a/2"},
		"?waiting=true":              {"a/2"},
		"?waiting=false&prefix=a%2F": {"a/1"},
		"?held=false":                nil,
	} {
		var page adminapi.Page
		s.request(http.MethodGet, "/lock/keys"+query, &page)
		var found []string
		for _, lock := range page.Keys {
			found = append(found, lock.Text)
		}
		if slices.Sort(found); !slices.Equal(found, want) {
			t.Errorf("%s: got %q, want %q", query, found, want)
		}
	}
	var wanted adminapi.Contended
	if s.request(http.MethodGet, "/lock/contended", &wanted); len(wanted.Longest) != 1 || len(wanted.Crowded) != 1 || wanted.Longest[0].Text != "a/2" {
		t.Fatalf("got contended keys %+v, want only a/2", wanted)
	}

	var detail adminapi.Detail
	s.request(http.MethodGet, "/lock/keys/a%2F2", &detail)
	if first := wanted.Longest[0].FirstWaiter; first == nil || *first != detail.Queue[0].Owner {
		t.Errorf("got the first waiter %+v, want the first of %+v", first, detail.Queue)
	}
}

func TestBadRequestsAreExplained(t *testing.T) {
	s := newServer(t)
	for _, c := range []struct {
		method, path string
		status       int
		message      string
	}{
		{"GET", "/lock/", 404, "there is nothing at this path; ask for status, keys, keys/…, browse, contended, pools, history, usages, denials, may or events"},
		{"GET", "/lock/status/x", 404, "there is nothing at this path; ask for status, keys, keys/…, browse, contended, pools, history, usages, denials, may or events"},
		{"POST", "/lock/status", 405, "method POST is not allowed; use GET"},
		{"PUT", "/lock/keys/k", 405, "method PUT is not allowed; use DELETE or GET"},
		{"GET", "/lock/status?a=1", 400, `unknown parameter "a"; choose from cluster`},
		{"GET", "/lock/usages?a=1", 400, `unknown parameter "a"; leave it out`},
		{"GET", "/lock/keys?prefx=1", 400, `unknown parameter "prefx"; choose from prefix, after, limit, held, waiting, holder`},
		{"GET", "/lock/keys?limit=1&limit=2", 400, "parameter limit is repeated; pass it once"},
		{"GET", "/lock/keys?limit=0", 400, `invalid limit "0"; use a number from 1 to 10000`},
		{"GET", "/lock/keys?limit=10001", 400, `invalid limit "10001"; use a number from 1 to 10000`},
		{"GET", "/lock/keys?held=yes", 400, `invalid held "yes"; use true or false, or leave it out`},
		{"GET", "/lock/keys?after=a/b", 400, `invalid after "a/b"; use the value from the previous page`},
		{"GET", "/lock/keys?prefix=%zz", 400, `invalid query: invalid URL escape "%zz"; use name=value&name=value, percent-encoded`},
		{"GET", "/lock/keys/", 400, "missing key; put it in the path, percent-encoded, or in ?key="},
		{"GET", "/lock/keys/a?key=b", 400, "key given in both the path and the query; use only one"},
		{"GET", "/lock/keys/free", 404, "the key is not held and has no waiters"},
		{"DELETE", "/lock/keys/a?token=x", 400, `invalid token "x"; pass the token of the lock to release`},
		{"GET", "/lock/events?kinds=granted,lost", 400, `unknown event kind "lost"; choose from granted,released,expired,forced,conflict,role,notable`},
	} {
		s.wantError(c.method, c.path, c.status, c.message)
	}
}

// hugeNode is a node whose key list exceeds all socket buffers.
type hugeNode struct{ Node }

func (hugeNode) Locks(_ context.Context, l replication.Listing) ([]replication.Lock, bool, error) {
	return slices.Repeat([]replication.Lock{{Key: strings.Repeat("\x01", 1024)}}, l.Limit), false, nil
}

// A pager reads the start of a long list and then stops reading.
func TestStalledReaderDoesNotBlockShutdown(t *testing.T) {
	s := newServer(t)
	s.handler.config.Node = func() (Node, error) { return hugeNode{s.node}, nil }
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.http.URL+"/lock/keys?limit=10000", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := s.http.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := s.http.Config.Shutdown(ctx); err != nil {
		t.Errorf("the server cannot shut down: %v", err)
	}
}

func TestDenialsJSON(t *testing.T) {
	s := newServer(t)
	var all adminapi.Denials
	if status := s.request(http.MethodGet, "/lock/denials", &all); status != http.StatusOK || all.Denials == nil || len(all.Denials) != 0 || all.Role != "active" {
		t.Errorf("got %d %+v, want 200 with an empty list", status, all)
	}
	at := time.Date(2030, 1, 2, 3, 4, 5, 6789000, time.UTC)
	text, err := json.Marshal(denialOf(&replication.Denial{
		Reason: replication.DeniedRight, Op: wire.OpKeep, Key: "a\xff", Identity: "team-a", Client: "anna", Addr: "192.0.2.1:5", Count: 3, First: at, Last: at.Add(time.Second),
	}))
	const want = `{"reason":"no-right","op":"keep","key":"a\ufffd","key_bytes":"Yf8=","client":"anna","identity":"team-a","address":"192.0.2.1:5",` +
		`"count":3,"first":"2030-01-02T03:04:05.006Z","last":"2030-01-02T03:04:06.006Z"}`
	// Some Go releases escape this character and others do not.
	if got := strings.ReplaceAll(string(text), "\ufffd", `\ufffd`); err != nil || got != want {
		t.Errorf("got\n%s, want\n%s", got, want)
	}
}
