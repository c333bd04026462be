package shards

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/lockcore/wire"
)

func emptyGrants() *LastGrants {
	return &LastGrants{known: make(GrantList), changed: make(map[string]uint64)}
}

func failJob(g *LastGrants, token uint64, at time.Time) {
	g.Update("job", func(r *jobstate.Runs) {
		r.NoteEnd(jobstate.Grant{Token: token}, at.UnixMilli(), wire.OutcomeFailed, false)
	})
}

func TestNodesAgreeOnJobsAndFallSilent(t *testing.T) {
	for seed := range uint64(300) {
		random := rand.New(rand.NewPCG(seed, 0))
		nodes := []*LastGrants{emptyGrants(), emptyGrants(), emptyGrants()}
		var sent [3][3]uint64
		send := func(from, to int) int {
			news := nodes[from].News(&sent[from][to])
			nodes[to].merge(news)
			return len(news)
		}

		for token := range uint64(40) {
			g, now := nodes[random.IntN(3)], time.UnixMilli(1+random.Int64N(20))
			switch random.IntN(6) {
			case 0:
				_, _ = g.declare(Declaration{Key: "job", Interval: 1 + wire.Monitor(random.Uint32N(3))}, now)
			case 1:
				_, _ = g.retire("job", "", now)
			case 2:
				failJob(g, token+1, now)
			case 3:
				nodes[2].configure([]string{"job"}[:random.IntN(2)], now)
			default:
				send(random.IntN(3), random.IntN(3))
			}
		}

		for i := range 6 * 9 {
			if send(i/3%3, i%3) > 0 && i >= 5*9 {
				t.Fatalf("seed %d: the nodes still send news after five rounds", seed)
			}
		}
		a, b, c := nodes[0].Of("job"), nodes[1].Of("job"), nodes[2].Of("job")
		if a != b || a.Job != c.Job || a.HasBegun() != a.Job.isLive() {
			t.Fatalf("seed %d: got %+v, %+v and %+v", seed, a, b, c)
		}
	}
}

func TestStaleNodeRevivesNeitherAJobNorItsFailure(t *testing.T) {
	g, job := emptyGrants(), Declaration{Key: "job", Interval: 1}
	_, _ = g.declare(job, time.Unix(100, 0))
	failJob(g, 1, time.Unix(100, 0))
	stale := maps.Clone(g.known)

	behind := time.Unix(50, 0)
	_, _ = g.retire("job", "", behind)
	g.merge(stale)
	if got := g.Declared(nil); len(got) != 0 {
		t.Errorf("after the retirement: got %v", got)
	}

	_, _ = g.declare(job, behind)
	g.merge(stale)
	if got := g.Of("job"); !got.Job.isLive() || got.End.Result() != "" {
		t.Errorf("after a new declaration: got %+v", got)
	}
}

func TestRetirementsDisplaceOnlyTheirIdentitysOldest(t *testing.T) {
	g := emptyGrants()
	declareAndRetire := func(key, identity string, second int64) {
		_, _ = g.declare(Declaration{Key: key, Interval: 1, By: identity}, time.Unix(second, 0))
		_, _ = g.retire(key, identity, time.Unix(second, 0))
	}
	declareAndRetire("other", "b", 1)
	for i := range int64(maxRetired + 1) {
		declareAndRetire(fmt.Sprint(i), "a", 2+i)
	}
	g.PruneRetired()
	if len(g.known) != maxRetired+1 || g.Of("0") != (LastGrant{}) {
		t.Errorf("got %d entries, and %+v for the oldest", len(g.known), g.Of("0"))
	}
}

func TestLongestKeysReachAPeerInSmallHeartbeats(t *testing.T) {
	g, peer := emptyGrants(), emptyGrants()
	for i := range 50 {
		_, _ = g.declare(Declaration{Key: strings.Repeat("<", wire.MaxKey-i), Interval: 1}, time.Unix(1, 0))
	}
	var version uint64
	for news := g.News(&version); news != nil; news = g.News(&version) {
		if text, _ := json.Marshal(news); len(text) > 38<<10 {
			t.Fatalf("got %d bytes", len(text))
		}
		peer.merge(news)
	}
	if got := len(peer.Declared(nil)); got != 50 {
		t.Errorf("the peer has %d jobs, want 50", got)
	}
}

func TestPeerWithAnOverruledExpiryLearnsTheReportAndTheAnswersEnd(t *testing.T) {
	for _, configured := range [][]string{nil, {"job"}} {
		g, peer, run := emptyGrants(), emptyGrants(), jobstate.Grant{Token: 1}
		for _, node := range []*LastGrants{g, peer} {
			node.configure(configured, time.Unix(1, 0))
			_, _ = node.declare(Declaration{Key: "job", Interval: 1}, time.Unix(1, 0))
			node.Update("job", func(r *jobstate.Runs) { r.NoteEnd(run, 2000, jobstate.OutcomeExpired, false) })
		}
		g.Update("job", func(r *jobstate.Runs) { r.NoteEnd(run, 3000, wire.OutcomeOK, false) })

		var sent, peerSent uint64
		for range 2 {
			news, peerNews := g.News(&sent), peer.News(&peerSent)
			g.merge(peerNews)
			peer.merge(news)
		}
		if got := peer.known[digest("job")].End.Result(); got != "ok" {
			t.Errorf("configured %q: the peer has the result %q, want ok", configured, got)
		}
		if news, peerNews := g.News(&sent), peer.News(&peerSent); news != nil || peerNews != nil {
			t.Errorf("configured %q: the nodes still answer with %+v and %+v", configured, news, peerNews)
		}
	}
}
