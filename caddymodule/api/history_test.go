package api

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testnode"
)

// stageHistory makes every wait long, and ends one wait for each key with a forced release.
func (s *server) stageHistory(rules *access.Rules, keys ...string) {
	s.t.Helper()
	options := replication.DefaultOptions()
	options.LongWait, options.Access = time.Nanosecond, rules
	s.node.Reconfigure(testnode.Settings(options))
	for _, key := range keys {
		lock := s.acquire(key)
		granted := s.addWaiter(key)
		if _, err := s.node.ForceReleaseFor(key, lock.Token(), replication.Requester{User: "olga"}); err != nil || <-granted != nil {
			s.t.Fatal(err)
		}
	}
}

func (s *server) history(query string) (past adminapi.History, events []string) {
	s.t.Helper()
	if status := s.request(http.MethodGet, "/lock/history?"+query, &past); status != http.StatusOK {
		s.t.Fatalf("%s: got status %d", query, status)
	}
	for _, r := range past.Records {
		events = append(events, r.Event+" "+r.Raw())
	}
	return past, events
}

func TestHistoryIsFilteredAndPaged(t *testing.T) {
	s := newServer(t)
	s.stageHistory(nil, "a/1", "b/\xff")
	first, _ := s.history("limit=3")
	for query, want := range map[string][]string{
		"since=1h":                          {"wait b/\xff", "forced b/\xff", "wait a/1", "forced a/1"},
		"key=" + url.QueryEscape("b/\xff"):  {"wait b/\xff", "forced b/\xff"},
		"prefix=a/&event=forced,run":        {"forced a/1"},
		fmt.Sprint("before=", first.Before): {"forced a/1"},
		"until=1h":                          nil,
		"since=2999-01-01T00:00:00Z&key=a/": nil,
	} {
		if _, got := s.history(query); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
	wait, forced := first.Records[0], first.Records[1]
	if !first.More || first.Before != first.Records[2].ID || first.KnownSince.IsZero() || !first.Periods[0].This {
		t.Errorf("got %+v, want a page that ends with its third record, from an active node", first)
	}
	if wait.Outcome != "granted" || wait.Holders[0].Token != forced.Token || wait.Holders[0].End != "forced" || forced.By != "olga" {
		t.Errorf("got %+v and %+v, want a wait behind the lock that olga released", wait, forced)
	}
	for query, message := range map[string]string{
		"since=12":    `invalid since "12"; use a duration such as 12h, or a time such as 2030-01-31T22:00:00Z`,
		"until=-1h":   `invalid until "-1h"; use a duration such as 12h, or a time such as 2030-01-31T22:00:00Z`,
		"event=waits": `unknown event "waits"; choose from wait, skipped, run, expired, forced, deadlock, doubt, released`,
		"key=":        "the key is empty; leave it out to get all keys",
		"before=x":    `invalid before "x"; use the value from the previous page`,
	} {
		s.wantError(http.MethodGet, "/lock/history?"+query, http.StatusBadRequest, message)
	}
}

func TestOverlapSelectsTheRecordsThatHadBegunByUntil(t *testing.T) {
	s := newServer(t)
	nextMoment := func() string {
		before := time.Now()
		poll.Until(t, "the clock has moved", func() bool { return time.Since(before) > time.Millisecond })
		return time.Now().UTC().Format(time.RFC3339Nano)
	}
	release := func(lock *client.Lock) {
		nextMoment()
		if err := lock.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	long := s.acquire("long", client.WithNote("n"))
	release(s.acquire("earlier", client.WithNote("n")))
	moment := nextMoment()
	release(long)
	release(s.acquire("later", client.WithNote("n")))

	for query, want := range map[string][]string{
		"":                              {"released earlier"},
		"&overlap=true":                 {"released long", "released earlier"},
		"&overlap=true&since=" + moment: {"released long"},
	} {
		if _, got := s.history("until=" + moment + query); !slices.Equal(got, want) {
			t.Errorf("%s: got %q, want %q", query, got, want)
		}
	}
}

func TestJobIsARunHoweverLongItTakes(t *testing.T) {
	s := newServer(t)
	s.stageHistory(nil)
	for key, option := range map[string]client.LockOption{
		"job/short": client.WithAtLeast(time.Hour), "job/long": client.WithAtLeast(time.Millisecond), "other": client.WithAtMost(time.Hour),
	} {
		lock := s.acquire(key, option)
		granted := time.Now()
		poll.Until(s.t, "a millisecond has passed", func() bool { return time.Since(granted) > time.Millisecond })
		if err := lock.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	_, got := s.history("")
	if slices.Sort(got); !slices.Equal(got, []string{"run job/long", "run job/short"}) {
		t.Errorf("got %q, want the two runs", got)
	}
}

func TestHistoryShowsOnlyTheOperatorsKeys(t *testing.T) {
	s := newServer(t)
	policy := access.Policy{
		Grants:    []access.Grant{{Right: access.Acquire, Prefix: true}},
		Operators: []access.Operator{operatorCase{keys: "own/", allowed: access.Look}.operator()},
	}
	s.handler.config.Operator = func(operators access.Operators, _ *http.Request) (*access.Operator, error) { return &operators[0], nil }
	s.stageHistory(policy.Rules(), "own/1", "other/1")
	if past, got := s.history("limit=2"); !slices.Equal(got, []string{"wait own/1", "forced own/1"}) || past.More {
		t.Errorf("got %q, want only the records of own/1", got)
	}
	if status := s.request(http.MethodGet, "/lock/history?key=other/1", new(any)); status != http.StatusForbidden {
		t.Errorf("got status %d for a hidden key, want 403", status)
	}
	var most adminapi.MostContended
	s.request(http.MethodGet, "/lock/history/contended", &most)
	if len(most.Hour) != 1 || len(most.Day) != 1 || most.Day[0].Text != "own/1" || most.Day[0].Waits != 1 {
		t.Errorf("got %+v, want only own/1", most)
	}
	var series adminapi.Series
	if s.request(http.MethodGet, "/lock/history/series", &series); series.Points == nil || series.Step != adminapi.Seconds(time.Minute) {
		t.Errorf("got %+v, want a series of minutes", series)
	}
}

func TestPrefixWithAWildcardIsWarnedOf(t *testing.T) {
	s := newServer(t)
	s.acquire("jobs/1")
	for query, want := range map[string]bool{"keys?prefix=jobs/*": true, "history?prefix=jobs/*": true, "history?key=jobs/*": true, "keys?prefix=none/": false} {
		var answer struct{ Warning string }
		s.request(http.MethodGet, "/lock/"+query, &answer)
		if strings.Contains(answer.Warning, "is not a wildcard") != want {
			t.Errorf("%s: got the warning %q", query, answer.Warning)
		}
	}
}
