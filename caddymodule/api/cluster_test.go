package api

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/testnode"
)

// member is a node of a cluster. Its operator may look only at the keys below own/.
type member struct {
	*replication.Node
	t        *testing.T
	addr     string
	settings replication.Settings
}

// inBothEngines runs a test on three nodes, of which a is active. No other test runs meanwhile,
// because the heartbeats of many clusters in one process would overload a slow machine.
func inBothEngines(t *testing.T, test func(t *testing.T, a, b, c *member)) {
	for _, mode := range []string{"async", "quorum"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			var all []*member
			var peers []string
			for range 3 {
				m := &member{Node: replication.NewNode(), t: t}
				m.addr = testnode.Listen(t, m.Node)
				all, peers = append(all, m), append(peers, m.addr)
			}
			for _, m := range all {
				m.start(peers, mode == "quorum")
			}

			all[0].activate(all...)
			test(t, all[0], all[1], all[2])
		})
	}
}

func (m *member) start(peers []string, quorum bool) {
	policy := access.Policy{
		Grants:    []access.Grant{{Right: access.Acquire, Prefix: true}},
		Operators: []access.Operator{operatorCase{keys: "own/", allowed: access.Look}.operator()},
	}
	testnode.Run(m.t, m.Node, func(s *replication.Settings) {
		s.Options.Quorum, s.Options.Access = quorum, policy.Rules()
		s.Options.Heartbeat, s.Options.FailbackDelay = 50*time.Millisecond, time.Hour
		s.Options.LongWait = time.Millisecond
		s.Cluster = replication.Cluster{Advertise: m.addr, Peers: peers, Secrets: []string{"the secret of the peers"}}
		s.Journal, s.Answer = new(memdisk.Dir), Answer
		m.settings = *s
	})
	m.t.Cleanup(m.Kill)
}

// activate makes m active, and waits until the others know that and have all their links.
func (m *member) activate(others ...*member) {
	poll.Until(m.t, m.addr+" is active", func() bool {
		settled := m.Serving()
		for _, other := range others {
			if other != m && other.Serving() {
				_, _ = other.Handoff(m.t.Context(), replication.HandoffRequest{To: m.addr})
			}
			status := other.Status()
			unlinked := slices.ContainsFunc(status.Peers, func(p replication.Peer) bool { return !p.This && !p.Linked })
			settled = settled && status.Active == m.addr && !unlinked
		}
		return settled
	})
}

// timeOut lets a wait for each key time out.
func (m *member) timeOut(keys ...string) {
	caller := nodetest.Dial(m.t, m.addr)
	defer caller.HangUp()
	for _, key := range keys {
		token := caller.Acquire("600", key)
		caller.Expect("A 60 0.02 "+key, "T "+key)
		caller.Release(token, key)
	}
}

func get[T any](m *member, path string, status int) (response T) {
	m.t.Helper()
	w := httptest.NewRecorder()
	New(Config{
		Node:     func() (Node, error) { return m.Node, nil },
		Operator: func(all access.Operators, _ *http.Request) (*access.Operator, error) { return &all[0], nil },
	}).ServeHTTP(w, httptest.NewRequest(http.MethodGet, path, nil))

	if err := json.Unmarshal(w.Body.Bytes(), &response); err != nil || w.Code != status {
		m.t.Fatalf("%s: got %d %s (%v), want %d", path, w.Code, w.Body, err, status)
	}
	return response
}

func TestAnyNodeAnswersForTheHistoryOfAll(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, c *member) {
		a.timeOut("own/1", "other/1")
		b.activate(a, c)
		b.timeOut("own/1", "other/2")
		a.activate(b, c)
		a.timeOut("own/2")

		for _, m := range []*member{a, b, c} {
			first := get[adminapi.History](m, "/history?limit=2", http.StatusOK)
			second := get[adminapi.History](m, fmt.Sprint("/history?before=", first.Before), http.StatusOK)
			var got []string
			for _, r := range slices.Concat(first.Records, second.Records) {
				got = append(got, r.Text, r.Node)
			}
			if want := []string{"own/2", a.addr, "own/1", b.addr, "own/1", a.addr}; !slices.Equal(got, want) || second.More || first.Unanswered != nil {
				t.Errorf("got %q without %+v, want %q", got, first.Unanswered, want)
			}
			if day := get[adminapi.MostContended](m, "/history/contended", http.StatusOK).Day; len(day) != 2 || day[0].Waits+day[1].Waits != 3 {
				t.Errorf("got the ranking %+v, want three waits for two keys", day)
			}
		}

		expectGap := func(path, reason string) {
			t.Helper()
			unknown := get[adminapi.Coverage](a, path, http.StatusOK).Unknown
			if !slices.ContainsFunc(unknown, func(g adminapi.Gap) bool { return g.Node == b.addr && g.Reason == reason }) {
				t.Errorf("%s: got %+v, want a time of %s that is %s", path, unknown, b.addr, reason)
			}
		}
		expectGap("/history/series?local=true", adminapi.GapNotAsked)
		b.settings.Answer = nil
		b.Reconfigure(b.settings)
		expectGap("/history/series", adminapi.GapTooOld)
		b.Kill()
		expectGap("/history/contended", adminapi.GapUnreachable)
	})
}

func TestStandbyShowsTheActiveNodesWaitersWithTheOperatorsRights(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, _ *member) {
		caller := nodetest.Dial(t, a.addr) // It has no name, so its waits are not replicated.
		for _, key := range []string{"own/1", "own/2", "other/1"} {
			caller.Acquire("600", key)
			caller.Send("A 60 0 " + key)
		}
		poll.Until(t, "all is settled", func() bool { return a.Stats().Waiting == 3 && b.Stats().Held == 3 })

		d := get[adminapi.Detail](b, "/keys/own%2F1", http.StatusOK)
		if want := (adminapi.Source{Node: b.addr, Role: "standby", Active: a.addr, AnsweredBy: a.addr}); d.Source != want || len(d.Queue) != 1 || d.MayForceRelease {
			t.Errorf("got %+v, want one waiter from %+v", d, want)
		}
		get[any](b, "/keys/other%2F1", http.StatusForbidden)
		get[any](b, "/keys/own%2F3", http.StatusNotFound)
		get[any](b, "/keys?local=perhaps", http.StatusBadRequest)
		for _, path := range []string{"/keys?waiting=true", "/browse?waiting=true", "/contended"} {
			if got := string(get[json.RawMessage](b, path, http.StatusOK)); !strings.Contains(got, "own/2") || strings.Contains(got, "other/") {
				t.Errorf("%s: got %s, want only the operator's keys", path, got)
			}
		}

		first := get[adminapi.Page](b, "/keys?limit=1", http.StatusOK)
		if next := get[adminapi.Page](b, "/keys?after="+first.After, http.StatusOK); len(next.Keys) != 1 || next.Keys[0].Text == first.Keys[0].Text {
			t.Errorf("got %+v after %+v, want the other key", next, first)
		}

		a.settings.Answer = nil
		a.Reconfigure(a.settings)
		get[any](b, "/keys?after="+first.After, http.StatusBadRequest)
		if own := get[adminapi.Page](b, "/keys", http.StatusOK); len(own.Keys) != 2 || !own.WaitersIncomplete || own.AnsweredBy != "" {
			t.Errorf("beside an older node: got %+v, want the standby's copy", own)
		}
	})
}

func TestQuestionsKeepTheirEncodingAndOnlyRead(t *testing.T) {
	s := newServer(t)
	s.acquire("own/1")
	for text, want := range map[string]string{
		`{"path":"/keys/","query":"key=own/1","grants":[{"Right":64,"Key":"own/","Prefix":true}],"later":1}`:     `{"status":200,"body":{`,
		`{"path":"/keys/own%2F1","grants":[{"Right":64,"Prefix":true}],"denials":[{"Right":192,"Key":"own/1"}]}`: `{"status":403,"error":`,
		`{"path":"/keys/own%2F1"}`: `{"status":403,`,
		`{"path":"/events"}`:       `{"status":400,`,
		`{"path":`:                 `{"status":400,`,
	} {
		if got := string(Answer(t.Context(), s.node, []byte(text))); !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want %s…", text, got, want)
		}
	}
}

func TestStandbyShowsTheActiveNodesProblemsWithTheOperatorsRights(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, _ *member) {
		policy := access.Policy{Grants: []access.Grant{{Right: access.Acquire, Key: "own/", Prefix: true}}}
		a.settings.Options.Access = policy.Rules()
		a.Reconfigure(a.settings)
		caller := nodetest.Dial(t, a.addr)
		for range 100 {
			caller.Send("A 60 0 other/1")
		}

		request := httptest.NewRequest(http.MethodGet, "/status?cluster=true", nil)
		poll.Until(t, "an administrator sees the denied key on the standby", func() bool {
			w := httptest.NewRecorder()
			err := serveStatus(&view{node: b.Node, operator: access.Administrator}, w, request)
			return err == nil && strings.Contains(w.Body.String(), "other/1")
		})
		poll.Until(t, "a limited operator sees only that requests were denied", func() bool {
			got := string(get[json.RawMessage](b, "/status?cluster=true", http.StatusOK))
			return strings.Contains(got, a.addr+" reports: The access rules") && !strings.Contains(got, "other/")
		})
	})
}

func TestStandbyTakesItsJobsFromTheActiveNodeAndSaysSo(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, _ *member) {
		a.settings.Options.Monitor = &replication.Monitor{"own/job": time.Millisecond}
		a.Reconfigure(a.settings)
		poll.Until(t, "the standby reports the active node's job", func() bool {
			status := get[adminapi.Status](b, "/status?cluster=true", http.StatusOK)
			isOverdue := func(p adminapi.Problem) bool { return p.Code == "job-overdue" }
			return status.AnsweredBy == a.addr && len(status.Monitored) == 1 && slices.ContainsFunc(status.Problems, isOverdue)
		})

		a.settings.Answer = nil
		a.Reconfigure(a.settings)
		if status := get[adminapi.Status](b, "/status?cluster=true", http.StatusOK); status.AnsweredBy != "" {
			t.Errorf("got an answer by %s, want the standby's own copy", status.AnsweredBy)
		}
	})
}

func TestStandbyCallsAJobWellOnlyIfTheActiveNodeAnswers(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, _ *member) {
		for _, m := range []*member{a, b} {
			m.settings.Options.Monitor = &replication.Monitor{"own/job": time.Hour}
			m.Reconfigure(m.settings)
		}
		await := func(route, state string) {
			poll.Until(t, route+" says "+state, func() bool {
				jobs := get[adminapi.Status](b, route, http.StatusOK).Monitored
				return len(jobs) == 1 && jobs[0].State == state
			})
		}
		await("/status?cluster=true", "no run yet")

		a.settings.Answer = nil
		a.Reconfigure(a.settings)
		await("/status?cluster=true", "not known")
		await("/status", "no run yet")
	})
}

func TestWaitOverAHandoffNamesTheEarlierHolderEvenAfterItsNodeHasDied(t *testing.T) {
	inBothEngines(t, func(t *testing.T, a, b, c *member) {
		wait := func(m *member, connection string) *nodetest.Caller {
			caller := nodetest.Dial(t, m.addr)
			caller.Call("H the-patient-client " + connection)
			caller.Send("A#1 600 0 own/k")
			return caller
		}
		awaitWaiter := func(m *member, place int, age time.Duration) {
			poll.Until(t, "the acquire has waited", func() bool {
				_, queue, _ := m.Lock("own/k")
				return len(queue) == place && queue[place-1].Age >= age
			})
		}
		first, second := nodetest.Dial(t, a.addr), nodetest.Dial(t, a.addr)
		early := first.Acquire("600", "own/k")
		second.Send("A 600 0 own/k")
		awaitWaiter(a, 1, 0)
		wait(a, "1")
		awaitWaiter(b, 1, 300*time.Millisecond) // Only the named waiter is replicated.
		first.Release(early, "own/k")
		late := second.ReceiveGrant("own/k")

		b.activate(a, c)
		patient := wait(b, "2")
		nodetest.Dial(t, b.addr).Release(late, "own/k")
		patient.Receive()

		causes := func() []adminapi.Cause {
			return get[adminapi.History](b, "/history?limit=1", http.StatusOK).Records[0].Causes
		}
		isEarly := func(c adminapi.Cause) bool { return len(c.Holds) == 1 && fmt.Sprint(c.Holds[0].Token) == early }
		if got := causes(); !slices.ContainsFunc(got, isEarly) {
			t.Errorf("got %+v, want the holder from before the handoff", got)
		}
		forPeer := string(Answer(t.Context(), a.Node, []byte(`{"path":"/history","grants":[{"Right":64,"Prefix":true}]}`)))
		if !strings.Contains(forPeer, `"parts"`) || strings.Contains(forPeer, `"causes"`) {
			t.Errorf("a peer got %s, want parts and no causes", forPeer)
		}
		want := causes()
		b.awaitCopies()
		a.Kill()
		if got := causes(); !reflect.DeepEqual(got, want) {
			t.Errorf("without the earlier node: got %+v, want %+v", got, want)
		}
	})
}
