package history_test

import (
	"context"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/poll"
)

func (s stage) monitorJob() {
	s.Options.Monitor = &config.Monitor{"job": time.Hour}
	s.Reload()
}

// run holds the key "job" for a time. end is the last request, with a verb for the token.
func (s stage) run(c *hosttest.AsyncCaller, length time.Duration, end string) {
	c.Send("A 60 0 job").Take()
	pass(length)
	c.Send(fmt.Sprintf(end, s.token("job"))).Take()
	pass(2 * time.Second)
}

func (s stage) job() *replication.MonitoredKey { return &s.Node.Stats().Monitored[0] }

func TestOutcomeIsRecordedOnceAndReachesTheMonitor(t *testing.T) {
	onStage(t, func(s stage) {
		s.monitorJob()
		ann := s.client("ann")
		for i, c := range []struct {
			length time.Duration
			end    string
			want   wire.Outcome
		}{
			{0, "R+outcome=127 %d job", 127},
			{time.Second, "R+outcome=ok %d job", wire.OutcomeOK},
			{0, "K+final+outcome=failed %d 1 job", wire.OutcomeFailed},
			{0, "R+final+outcome=ok %d job", wire.OutcomeOK},
		} {
			s.run(ann, c.length, c.end)
			if records := s.records(); len(records) != i+1 || records[i].Outcome != c.want {
				s.t.Fatalf("%s: got %d records, want %d, the last with the outcome %d", c.end, len(records), i+1, c.want)
			}
			if job := s.job(); job.Failing() != c.want.Failed() || job.ExitCode != c.want.ExitCode() || job.LastSuccess.IsZero() != (i == 0) {
				s.t.Errorf("%s: got %+v", c.end, job)
			}
		}
	})
}

func TestRefusedReleaseReportsNoOutcome(t *testing.T) {
	onStage(t, func(s stage) {
		s.monitorJob()
		ann := s.client("ann")
		ann.Send("A 60 0 job").Take()
		ann.Send(fmt.Sprintf("R+outcome=1 %d job", s.token("job")+1)).Take()

		s.expect()
		if s.job().Failing() {
			s.t.Error("a wrong token made the job fail")
		}
	})
}

func TestJobHasTheResultOfItsLastRun(t *testing.T) {
	const expire, release, succeed, fail = "K %d 1 job", "R %d job", "R+outcome=ok %d job", "R+outcome=3 %d job"
	onStage(t, func(s stage) {
		s.monitorJob()
		ann := s.client("ann")
		for _, length := range []time.Duration{0, time.Second} {
			for i, c := range []struct{ end, want string }{
				{expire, "expired"},
				{release, ""},
				{succeed, "ok"},
				{release, ""},
				{"K+final+outcome=ok %d 1 job", "ok"},
				{"K+final %d 1 job", ""},
				{fail, "failed"},
				{release, "failed"}, // Only a success ends a reported failure.
				{succeed, "ok"},
				{expire, "expired"},
			} {
				s.run(ann, length, c.end)
				failing := c.want == "failed" || c.want == "expired"
				if job := s.job(); job.Result != c.want || job.Failing() != failing {
					s.t.Errorf("run %d of %s, %q: got %+v, want the result %q", i, length, c.end, job, c.want)
				}
			}
		}
	})
}

func TestExpiryIsAFailureOnlyIfTheClientWouldHaveRenewed(t *testing.T) {
	random := strings.Repeat("x", 22)
	onStage(t, func(s stage) {
		s.monitorJob()
		for _, c := range []struct{ name, random, tag, want string }{
			{"acquire", wire.WithDetaching(random), "52000", ""},
			{"run", random, "52000", "expired"},
			{"http", wire.WithDetaching(wire.WithIndependence(random)), "7", ""},
			{"web-server", wire.WithIndependence(random), "52000", "expired"},
			{"idempotent-http", wire.WithIndependence(random), "1", ""},
			{"own-client", random, "1", "expired"},
			{"nested-acquire", wire.WithDetaching(wire.WithParents(random, "abcd")), "52000", ""},
		} {
			caller := s.ConnectAsync()
			caller.Send("H " + wire.ClientID(c.name, "web1", c.random) + " 1").Take()
			caller.Send("A#" + c.tag + " 1 0 job").Take()
			pass(2 * time.Second)
			if job := s.job(); job.Result != c.want || job.Failing() != (c.want != "") {
				s.t.Errorf("%s: got %+v, want the result %q", c.name, job, c.want)
			}
		}
	})
}

func TestExpiryOfADetachedJobIsAFailureIfItNormallyReleases(t *testing.T) {
	t.Parallel()
	// Each letter is a run: released, forced, manually released, run by a plain client, given back,
	// cancelled, or expired. X is an expiry that fails. A slash is a restart.
	for _, runs := range []string{"xxx", "rX", "rrXXrX", "xrXxx", "xfx", "xmx", "xpx", "xggx", "xcx", "rgX", "r/X", "rrrrrrrrrrrrXXXXXXXXXXx"} {
		for name, mark := range map[string]func(string) string{
			"acquire":         wire.WithDetaching,
			"http":            func(random string) string { return wire.WithDetaching(wire.WithIndependence(random)) },
			"idempotent-http": wire.WithIndependence,
		} {
			hosttest.Bubble(t, func(t *testing.T) {
				s := newStage(t)
				s.monitorJob()
				for i, end := range runs {
					s.runDetached(wire.ClientID(fmt.Sprint(name, i), "web1", mark(strings.Repeat("x", 22))), end)
					if job := s.job(); job.Failing() != (end == 'X') {
						t.Errorf("%s after %s: got %+v", name, runs[:i+1], job)
					}
				}
			})
		}
	}
}

func (s stage) runDetached(id string, end rune) {
	switch end {
	case '/':
		s.MustStop()
		s.Start()
		return
	case 'p':
		s.run(s.client("ann"), time.Second, "R %d job")
		return
	}

	caller := s.ConnectAsync()
	caller.Send("H " + id + " 1").Take()
	caller.Send("A#1 1 0 job").Take()
	isHTTP := strings.Contains(id, "http")
	switch {
	case end == 'c', end == 'g' && isHTTP:
		caller.Send("C 1 job").Take()
	case end == 'g', end == 'r' && isHTTP: // A DELETE can reuse the session of its acquire.
		s.release(caller, "job")
	case end == 'r':
		command := s.ConnectAsync()
		command.Send("H another-" + id + " 1").Take()
		s.release(command, "job")
	case end == 'm':
		s.client("bob").Send(fmt.Sprintf("R+manual %d job", s.token("job"))).Take()
	case end == 'f':
		if _, err := s.Node.ForceRelease("job", s.token("job")); err != nil {
			s.t.Fatal(err)
		}
	default:
		pass(2 * time.Second)
	}
}

func TestForceReleaseLeavesOnlyAFinishedRunItsResult(t *testing.T) {
	onStage(t, func(s stage) {
		s.monitorJob()
		ann := s.client("ann")
		for _, c := range []struct{ renewal, want string }{{"K+final+outcome=ok %d 60 job", "ok"}, {"K %d 60 job", ""}} {
			s.run(ann, 0, c.renewal)
			if _, err := s.Node.ForceRelease("job", s.token("job")); err != nil {
				s.t.Fatal(err)
			}
			if got := s.job().Result; got != c.want {
				s.t.Errorf("after %q: got the result %q, want %q", c.renewal, got, c.want)
			}
		}
	})
}

func TestOutcomesSurviveARestart(t *testing.T) {
	onStage(t, func(s stage) {
		s.monitorJob()
		ann := s.client("ann")
		s.run(ann, 0, "R+outcome=ok %d job")
		s.run(ann, 0, "R+outcome=3 %d job")
		want := *s.job()

		s.MustStop()
		s.Start()
		if got := *s.job(); got != want || got.ExitCode != 3 {
			s.t.Errorf("got %+v, want %+v", got, want)
		}
	})
}

// The outcomes of 500 jobs do not fit into one heartbeat.
func TestReturningNodeLearnsTheOutcomesOfAllJobs(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		jobs := config.Monitor{}
		for i := range 500 {
			jobs[fmt.Sprint("job/", i)] = time.Hour
		}

		for _, quorum := range []bool{false, true} {
			nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) { o.Monitor, o.Quorum = &jobs, quorum }))
			hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
			nodes[2].Stop()

			caller := nodes[0].Caller()
			for key := range jobs {
				caller.Call("R+outcome=ok " + caller.Acquire("60", key) + " " + key)
			}
			_ = hosttest.NewLockClient(t, nodes).Do(t.Context(), "job/0", func(context.Context) error { return io.EOF }, client.WithAtLeast(time.Hour))

			nodes[2].Start()
			poll.UntilNil(t, func() error {
				for _, job := range nodes[2].Node.Stats().Monitored {
					if job.LastSuccess.IsZero() || job.Failing() != (job.Key == "job/0") {
						return fmt.Errorf("got %+v", job)
					}
				}
				return nil
			})
		}
	})
}
