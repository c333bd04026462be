package replication_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/jobs"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

func declare(c *nodetest.Caller, interval, key string) {
	c.Expect("Q+monitor="+interval+" "+key, "Q 0 0 0 "+key)
}

// jobsOf lists a node's monitored keys with their intervals.
func jobsOf(n *replication.Node) (list []string) {
	for _, k := range n.Stats().Monitored {
		list = append(list, fmt.Sprint(k.Key, " ", k.Interval))
	}
	return list
}

func wantJobs(t *testing.T, h *hosttest.Host, want ...string) {
	t.Helper()
	if got := jobsOf(h.Node); !slices.Equal(got, want) {
		t.Fatalf("got the jobs %q, want %q", got, want)
	}
}

func TestDeclarationAndRetirementSurviveAKillAfterTheReply(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c, now := h.Connect(), time.Now().UTC()
		c.Acquire("60", "job")
		declare(c, "60", "job")
		h.Kill()
		h.Start()
		want := []replication.MonitoredKey{{Key: "job", Interval: time.Minute, LastGrant: now, Since: now, Declared: true}}
		if got := h.Node.Stats().Monitored; !slices.Equal(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}

		declare(h.Connect(), "off", "job")
		h.Kill()
		h.Start()
		wantJobs(t, h)
		declare(h.Connect(), "off", "job")
		h.Connect().Expect("Q+monitor=off typo", "E Q not-declared typo")
	})
}

func TestLatestDeclarationWinsAndTheOptionsWinOverAll(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.Connect()
		declare(c, "10", "job")
		declare(c, "20", "job")
		runJob(c)
		wantJobs(t, h, "job 20s")

		monitorJob(&h.Options)
		h.Reload()
		declare(c, "30", "job")
		c.Expect("Q+monitor=off job", "E Q configured job")
		wantJobs(t, h, "job 1h0m0s")

		h.Options.Monitor = nil
		h.Reload()
		wantJobs(t, h, "job 30s")
	})
}

func TestJobNeedsTheRightToAcquireAndIsQuietWithoutItsTeam(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.OfficeRules())
		backup, janitor := h.ConnectAs("backup"), h.ConnectAs("janitor")
		declare(backup, "10", "backup/db")
		backup.Expect("Q+monitor=10 public/x", "E Q denied public/x")
		backup.Expect("Q+monitor=10 backup/\xff", "E Q bad-key backup/\xff")
		janitor.Expect("Q+monitor=off backup/db", "E Q denied backup/db")

		h.Options.Access = hosttest.Teams()
		h.Reload()
		wantJobs(t, h)
		h.Options.Access = hosttest.OfficeRules()
		h.Reload()
		wantJobs(t, h, "backup/db 10s")
	})
}

func TestLimitOnJobsConcernsOnlyNewJobsOfOneIdentity(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.Teams())
		a := h.ConnectAs("team-a")
		for i := range jobs.MaxPerIdentity {
			declare(a, "10", fmt.Sprint(i))
		}
		a.Expect("Q+monitor=10 more", "E Q too-many-jobs more")
		declare(h.ConnectAs("team-b"), "10", "other")
		declare(a, "20", "0")
		declare(a, "off", "0")
		declare(a, "10", "more")

		if slices.ContainsFunc(h.Node.Stats().Limits, func(l replication.ReachedLimit) bool { return l.Refused > 0 }) {
			t.Error("the operator is told of a reached limit")
		}
	})
}

func TestRivalDeclarationsWaitBrieflyForAHangingStorage(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		h.Storage.BreakAt("store", "last-grants", memstorage.Stuck)
		defer h.Storage.Repair()
		rival, began := h.Connect(), time.Now()
		rival.Send("Q+monitor=10 job")
		declare(h.Connect(), "20", "job")
		rival.ExpectLines("Q 0 0 0 job")
		if took := time.Since(began); took != 250*time.Millisecond {
			t.Errorf("the replies took %s, want 250ms", took)
		}
	})
}

func TestJobsReturnOnceTheStorageCanBeRead(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		declare(h.Connect(), "10", "job")
		h.MustStop()
		h.Storage.BreakAt("load", "last-grants", memstorage.Fails)
		h.Start()
		h.Storage.Repair()
		time.Sleep(time.Minute)
		wantJobs(t, h, "job 10s")
	})
}

func TestDeclaredJobOutlivesItsNodeAndStaysRetired(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"async", "sync", "quorum"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) {
					o.Sync, o.Quorum = mode == "sync", mode == "quorum"
				}))
				awaitJobs := func(want ...string) {
					for _, n := range nodes {
						poll.Until(t, fmt.Sprint("the node has the jobs ", want), func() bool { return slices.Equal(jobsOf(n.Node), want) })
					}
				}
				declare(nodes[0].Caller(), "10", "job")
				declare(nodes[0].Caller(), "10", "old")
				awaitJobs("job 10s", "old 10s")

				nodes[0].Kill()
				poll.Until(t, "a successor retires a job", func() bool {
					return slices.ContainsFunc(nodes[1:], func(n *hosttest.ClusterNode) bool {
						c := n.Caller()
						defer c.HangUp()
						reply, _ := c.TryCall("Q+monitor=off old")
						return reply == "Q 0 0 0 old"
					})
				})
				nodes[0].Start()
				awaitJobs("job 10s")
			})
		})
	}
}

func TestQuorumsJournalKeepsLastGrantOfDeclaredJob(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartQuorum(t, 3)
		declare(nodes[0].Caller(), "10", "job")
		poll.Until(t, "the job is stored", func() bool { return nodes[0].Node.Parts().Shards.LastGrants.Stored.Load() > 0 })
		runJob(nodes[0].Caller())
		for _, n := range nodes {
			n.Kill()
		}
		for _, n := range nodes {
			n.Start()
		}
		poll.Until(t, "the node knows the grant", func() bool { return !nodes[0].Node.Stats().Monitored[0].LastGrant.IsZero() })
	})
}

func TestDeniedJobCanBeRetiredButNotByAnotherTeam(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.Teams())
		declare(h.ConnectAs("team-a"), "10", "lost")
		declare(h.Connect(), "10", "a/anonymous")
		declare(h.Connect(), "10", "orphan")
		h.Options.Access = access.NewRules(nil, []access.Client{
			hosttest.Team("team-a", access.Grant{Right: access.Acquire, Key: "a/", Prefix: true}), hosttest.Team("team-b"),
		})
		h.Reload()
		wantJobs(t, h, "a/anonymous 10s", "lost 10s", "orphan 10s")

		a, b := h.ConnectAs("team-a"), h.ConnectAs("team-b")
		for _, key := range []string{"lost", "a/anonymous", "unknown"} {
			b.Expect("Q+monitor=off "+key, "E Q denied "+key)
		}
		h.Connect().Expect("Q+monitor=off orphan", "E Q denied orphan")
		a.Expect("Q+monitor=99 lost", "E Q denied lost")
		for i := range jobs.MaxPerIdentity - 1 {
			declare(a, "10", fmt.Sprint("a/", i))
		}
		a.Expect("Q+monitor=10 a/more", "E Q too-many-jobs a/more")

		for range 2 {
			declare(a, "off", "lost")
			declare(a, "off", "a/anonymous")
			declare(b, "off", "orphan")
		}
		declare(a, "10", "a/more")
		if got := len(jobsOf(h.Node)); got != jobs.MaxPerIdentity {
			t.Errorf("got %d jobs, want %d", got, jobs.MaxPerIdentity)
		}
	})
}

func TestWaitsOfManyDeclarationsDoNotAddUp(t *testing.T) {
	t.Parallel()
	for fault, limit := range map[memstorage.Fault]time.Duration{memstorage.Stuck: 250 * time.Millisecond, memstorage.Fails: 0} {
		hosttest.Bubble(t, func(t *testing.T) {
			h := hosttest.StartedHost(t)
			h.Storage.BreakAt("store", "last-grants", fault)
			defer h.Storage.Repair()
			declare(h.Connect(), "10", "first")

			c := h.ConnectAsync()
			for i := range 60 {
				c.Send(fmt.Sprint("Q+monitor=10 job", i))
			}
			c.Send("A 1 0 unrelated")
			time.Sleep(limit)
			synctest.Wait()
			c.Expect(t, append(hosttest.Times(60, "Q 0 0 0 job"), "A ")...)
		})
	}
}

func endRun(c *nodetest.Caller, outcome string) {
	token := c.Acquire("60", "job")
	c.Expect("R+outcome="+outcome+" "+token+" job", "R "+token+" job")
}

func TestSuccessAfterTheLeaseHasExpiredLeavesAJobFailing(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c := h.Connect()
		declare(c, "10", "job")
		for _, report := range []string{"R+outcome=ok %s job", "K+final+outcome=ok %s 60 job"} {
			token := c.Acquire("1", "job")
			time.Sleep(time.Second)
			reply := c.Call(fmt.Sprintf(report, token))
			if job := h.Node.Stats().Monitored[0]; !job.Failing() || !strings.Contains(reply, "not-held") {
				t.Errorf("got %q and %+v, want not-held and a failing job", reply, job)
			}
		}
	})
}

func TestChangesOfAJobReachThePeersAndTheStorageAtOnce(t *testing.T) {
	t.Parallel()
	for _, quorum := range []bool{false, true} {
		hosttest.Bubble(t, func(t *testing.T) {
			nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) {
				o.Quorum, o.Heartbeat, o.FailureTimeout = quorum, time.Second, 5*time.Second
			}))
			c, standby := nodes[0].Caller(), nodes[2]
			for i, change := range []func(){
				func() { declare(c, "10", "job") },
				func() { declare(c, "20", "job") },
				func() { endRun(c, "3") },
				func() { endRun(c, "ok") },
				func() { endRun(c, "unstarted") },
				func() { declare(c, "off", "job") },
			} {
				before := []string{nodes[0].Storage.Get("last-grants"), standby.Storage.Get("last-grants")}
				change()
				time.Sleep(20 * time.Millisecond)
				if nodes[0].Storage.Get("last-grants") == before[0] || standby.Storage.Get("last-grants") == before[1] {
					t.Errorf("quorum=%t: a node has not stored change %d", quorum, i)
				}
			}
		})
	}
}

func TestFlappingJobNeitherWaitsNorFloodsTheStorage(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		c, files := h.Connect(), make(map[string]bool)
		declare(c, "10", "job")
		for i := range 500 {
			endRun(c, []string{"ok", "1"}[i%2])
			time.Sleep(10 * time.Millisecond)
			files[h.Storage.Get("last-grants")] = true
		}
		if len(files) > 17 {
			t.Errorf("got %d versions of the file in 5s, want the declaration, a burst of 11, and one a second", len(files))
		}

		time.Sleep(time.Second)
		h.Kill()
		h.Start()
		if !h.Node.Stats().Monitored[0].Failing() {
			t.Error("the last failure was not stored")
		}

		h.Storage.BreakAt("store", "last-grants", memstorage.Stuck)
		defer h.Storage.Repair()
		began := time.Now()
		endRun(h.Connect(), "ok")
		if took := time.Since(began); took != 0 {
			t.Errorf("the release waited %s for the storage", took)
		}
	})
}

func TestOnlyTheHoldersDeclarationStartsARun(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.Teams())
		holder, other := h.ConnectAs("team-a"), h.ConnectAs("team-a")
		wantRun := func(want time.Time) {
			t.Helper()
			if got := h.Node.Stats().Monitored[0].LastGrant; !got.Equal(want) {
				t.Fatalf("got a run at %s, want %s", got, want)
			}
		}
		declare(other, "10", "job")
		endRun(holder, "unstarted")
		wantRun(time.Time{})

		briefRun := time.Now()
		runJob(holder)
		time.Sleep(time.Millisecond)
		holder.Acquire("60", "job")
		declare(holder, "10+outcome=unstarted", "job")
		declare(other, "10", "job")
		wantRun(briefRun)

		time.Sleep(5 * time.Second)
		declare(holder, "10", "job")
		wantRun(time.Now())
	})
}

func TestOverlappingSharedHoldsAreRunsOnlyIfTheyStart(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.HostWithRules(t, hosttest.Teams())
		callers := []*nodetest.Caller{h.ConnectAs("team-a"), h.ConnectAs("team-a"), h.ConnectAs("team-a")}
		declare(callers[0], "10", "job")
		var want time.Time
		for seed := range uint64(60) {
			random := rand.New(rand.NewPCG(seed, 0))
			time.Sleep(time.Second)
			var tokens []string
			for _, c := range callers {
				tokens = append(tokens, strings.Fields(c.Call("A 60/* 0 job"))[1])
				if random.IntN(2) == 0 {
					h.Node.Stats() // This takes the grant from the table.
				}
			}

			for _, i := range random.Perm(len(callers)) {
				fact := "+outcome=unstarted"
				switch random.IntN(10) {
				case 0:
					declare(callers[i], "10", "job")
					want = time.Now()
				case 1:
					fact, want = "", time.Now()
				}
				callers[i].Expect("R"+fact+" "+tokens[i]+" job", "R "+tokens[i]+" job")
			}
			if got := h.Node.Stats().Monitored[0].LastGrant; !got.Equal(want) {
				t.Fatalf("seed %d: got a run at %s, want %s", seed, got, want)
			}
		}
	})
}
