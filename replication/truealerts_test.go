package replication_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/jobstate"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// This file checks the invariant true-alerts. Jobs take turns through the Go client, and note what they really
// did. Every node must agree with that before and after each fault.
const (
	// alertTolerance is how long after an event the nodes may still lack it, or lose it in a crash. It is also
	// how far the time of a run may be off. The one exception is a crash of a whole quorum before it has saved
	// a run. Its log's time stands still, so it can date that run as late as its own restart.
	alertTolerance = time.Second

	playedInterval = 15 * time.Second
	// playedAtLeast outlasts most runs, so that a final renewal has their outcome. The others send a release.
	playedAtLeast = 5 * time.Second
	// exposedLease expires at a standby that is cut off for cutOffTime.
	exposedLease = 6 * time.Second
	cutOffTime   = 15 * time.Second
	// busyKey is always held. It sorts between the keys of the jobs.
	busyKey = "db"
)

type playedJob struct {
	key    string
	locks  *client.Client
	action string
	// stop ends a turn that hangs or waits.
	stop func()

	started          time.Time
	failed, isKilled bool
	// mayDateUntil is the restart in the exception to alertTolerance.
	mayDateUntil time.Time
}

var jobActions = []string{"succeeds", "fails", "reports nothing", "skips", "waits", "runs after a wait", "hangs", "is killed", "is denied"}

// jobFaults has the fault that needs a standby last.
var jobFaults = []string{"restart", "stall", "restart", "cut-off standby"}

type jobPlay struct {
	*testing.T
	random *rand.Rand
	nodes  []*hosttest.ClusterNode
	cables *hosttest.Cables
	jobs   []*playedJob
	// fault is the entry of jobFaults that the current round injects.
	fault string
	// exposed is the job whose run ends during that fault, or nil.
	exposed *playedJob
}

func TestAlertsAreTrueThroughRestartsAndFailovers(t *testing.T) {
	t.Parallel()
	for seed := range effort.Of(4, 100) {
		hosttest.BubbleRun(t, fmt.Sprint("seed ", seed), func(t *testing.T) {
			p := newJobPlay(t, seed)
			faults := jobFaults
			if len(p.nodes) == 1 {
				faults = faults[:len(faults)-1]
			}
			for round := range 12 {
				p.fault = faults[round%len(faults)]
				p.playRound()
			}
		})
	}
}

func newJobPlay(t *testing.T, seed int) *jobPlay {
	p := &jobPlay{T: t, random: rand.New(rand.NewPCG(uint64(seed), 0))}
	mode := seed % 4
	p.nodes = hosttest.NewJournaledCluster(t, []int{1, 2, 2, 3}[mode], func(o *replication.Options) {
		*o = replication.DefaultOptions()
		o.Sync, o.Quorum = mode == 2, mode == 3
		o.Access, o.FailbackDelay = p.rules(), time.Hour
	})
	p.cables = hosttest.NewCables(p.nodes)
	for _, n := range p.nodes {
		n.Start()
	}
	p.awaitActive()

	p.acquire(p.newClient(), busyKey, client.WithLease(time.Hour)).Detach()
	for _, key := range []string{"archive", "backup", "report"} {
		j := &playedJob{key: key, locks: p.newClient(), action: "succeeds"}
		p.jobs = append(p.jobs, j)
		p.takeTurn(j, true)
	}
	return p
}

func (p *jobPlay) newClient() *client.Client {
	token := client.WithAccessToken(hosttest.AccessToken("team"))
	return hosttest.NewLockClient(p.T, p.nodes, token, p.cables.ClientDialer(), client.WithUnavailableAfter(time.Minute))
}

func (p *jobPlay) rules() *access.Rules {
	team := hosttest.Team("team", access.Grant{Right: access.Acquire, Prefix: true})
	for _, j := range p.jobs {
		if j.action == "is denied" {
			team.Denials = append(team.Denials, access.Grant{Right: access.Acquire | access.AcquireShared, Key: j.key})
		}
	}
	return access.NewRules(nil, []access.Client{team})
}

func (p *jobPlay) playRound() {
	for _, j := range p.jobs {
		if p.random.IntN(2) == 0 {
			j.action = jobActions[p.random.IntN(len(jobActions))]
		}
	}
	// One job meets the fault. As under cron, its client is new.
	exposed := p.jobs[p.random.IntN(len(p.jobs))]
	if p.fault != "restart" || p.random.IntN(2) == 0 {
		exposed.action = []string{"succeeds", "fails"}[p.random.IntN(2)]
		p.wantError(exposed.locks.Close(p.Context()), nil)
		exposed.locks = p.newClient()
		p.exposed = exposed
	}

	for _, n := range p.nodes {
		n.Options.Access = p.rules()
		n.MustReload()
	}
	for _, j := range p.jobs {
		p.takeTurn(j, j.action == "waits" || j == p.exposed || p.random.IntN(3) > 0)
	}

	p.checkAlerts()
	p.injectFault()
	p.checkAlerts()
	if p.random.IntN(4) == 0 {
		time.Sleep(playedInterval)
		p.checkAlerts()
	}
	for _, j := range p.jobs {
		j.stop()
	}
}

func (p *jobPlay) takeTurn(j *playedJob, declares bool) {
	p.Logf("%s: %s %s (declares: %t)", time.Now().UTC().Format(time.TimeOnly), j.key, j.action, declares)
	opts := []client.LockOption{client.WithLease(time.Minute), client.WithoutHolderLookup()}
	if declares {
		opts = append(opts, client.WithMonitor(playedInterval))
	}
	if j.action != "is killed" && p.random.IntN(2) == 0 {
		p.Logf("%s has an at-least time", j.key)
		opts = append(opts, client.WithAtLeast(playedAtLeast))
	}
	if j == p.exposed && p.fault == "cut-off standby" {
		opts = append(opts, client.WithLease(exposedLease))
	}
	j.stop = func() {}

	switch j.action {
	case "skips":
		_, err := j.locks.AcquireAll(p.Context(), []string{j.key, busyKey}, append(opts, client.WithoutWait())...)
		p.wantError(err, client.ErrHeld)
	case "is denied":
		_, err := j.locks.Acquire(p.Context(), j.key, opts...)
		p.wantError(err, client.ErrRefused)
	case "waits":
		ctx, cancel := context.WithCancel(p.Context())
		result := make(chan error, 1)
		go func() {
			_, err := j.locks.AcquireAll(ctx, []string{j.key, busyKey}, opts...)
			result <- err
		}()
		j.stop = func() {
			cancel()
			p.wantError(<-result, context.Canceled)
		}
	case "runs after a wait":
		p.acquire(j.locks, "table", client.WithLease(3*time.Second)).Detach()
		all, err := j.locks.AcquireAll(p.Context(), []string{j.key, "table"}, client.WithMonitor(playedInterval))
		p.wantError(err, nil)
		j.started, j.isKilled = time.Now(), false
		p.wantError(all.Release(p.Context()), nil)
	case "is killed":
		p.acquire(j.locks, j.key, append(opts, client.WithLease(time.Second))...).Detach()
		j.started, j.failed, j.isKilled = time.Now(), false, true
		time.Sleep(time.Second)
	default:
		p.run(j, p.acquire(j.locks, j.key, opts...))
	}
}

func (p *jobPlay) run(j *playedJob, lock *client.Lock) {
	j.started = time.Now()
	end := func() {
		j.stop = func() {}
		switch j.action {
		case "succeeds":
			j.failed = false
			lock.SetOutcome(nil)
		case "fails", "hangs":
			j.failed = true
			lock.SetOutcome(errors.New("the job failed"))
		}
		j.isKilled = false
		err := lock.Release(p.Context())
		goesOn := len(p.running()) < len(p.nodes) && errors.Is(err, client.ErrUnavailable)
		if !goesOn { // In an outage, the release goes on in the background.
			p.wantError(err, nil)
		}
	}

	if j.action == "hangs" || j == p.exposed {
		j.stop = end
		return
	}
	time.Sleep(time.Duration(p.random.IntN(2)) * time.Second)
	end()
}

func (p *jobPlay) acquire(locks *client.Client, key string, opts ...client.LockOption) *client.Lock {
	p.Helper()
	lock, err := locks.Acquire(p.Context(), key, opts...)
	p.wantError(err, nil)
	return lock
}

func (p *jobPlay) wantError(got, want error) {
	p.Helper()
	if !errors.Is(got, want) {
		p.Fatalf("got the error %v, want %v", got, want)
	}
}

func (p *jobPlay) injectFault() {
	p.Logf("%s: %s", time.Now().UTC().Format(time.TimeOnly), p.fault)
	switch p.fault {
	case "restart":
		p.restart()
	case "stall":
		p.cables.Stall(time.Duration(1+p.random.IntN(2)) * time.Second)
		p.endExposedRun()
	case "cut-off standby":
		p.cutOffStandby()
	}
}

func (p *jobPlay) endExposedRun() {
	if p.exposed != nil {
		p.Logf("%s ends during the fault", p.exposed.key)
		p.exposed.stop()
		p.exposed = nil
	}
}

// cutOffStandby lets a standby miss a run's renewals and its end. Without a quorum, it sees the lease expire.
func (p *jobPlay) cutOffStandby() {
	active := slices.Index(p.nodes, p.awaitActive())
	p.cables.Unplug(p.nodes[(active+1)%len(p.nodes)])
	time.Sleep(cutOffTime)
	p.endExposedRun()

	p.cables.PlugIn()
	p.awaitActive()
	time.Sleep(4 * time.Second) // The clients reconnect.
}

// restart stops or kills the active node or all nodes, and starts them again.
func (p *jobPlay) restart() {
	victims, kills := p.nodes, p.random.IntN(3) > 0
	if p.random.IntN(3) > 0 {
		victims = []*hosttest.ClusterNode{p.awaitActive()}
	}
	p.Logf("%d of %d nodes restart (killed: %t)", len(victims), len(p.nodes), kills)
	for _, n := range victims {
		if kills {
			n.Kill()
		} else {
			n.Stop()
		}
	}

	crashed := time.Now()
	p.endExposedRun()

	if len(victims) < len(p.nodes) {
		p.awaitActive()
		p.checkAlerts()
	}
	for _, n := range victims {
		n.Start()
	}
	p.awaitActive()
	for _, j := range p.jobs {
		if kills && len(victims) == 3 && crashed.Sub(j.started) <= store.RetryInterval {
			j.mayDateUntil = time.Now()
		}
	}
	time.Sleep(4 * time.Second) // The clients reconnect.
}

func (p *jobPlay) running() []*hosttest.ClusterNode {
	return slices.DeleteFunc(slices.Clone(p.nodes), func(n *hosttest.ClusterNode) bool { return n.Node == nil })
}

func (p *jobPlay) awaitActive() (active *hosttest.ClusterNode) {
	p.Helper()
	poll.Until(p.T, "a node serves, and the others are in sync", func() bool {
		time.Sleep(100 * time.Millisecond)
		return slices.ContainsFunc(p.running(), func(n *hosttest.ClusterNode) bool {
			active = n
			return n.Node.Serving() && len(n.Node.Status().Synced) >= len(p.running())-1
		})
	})
	return active
}

func (p *jobPlay) checkAlerts() {
	p.Helper()
	time.Sleep(alertTolerance + time.Millisecond)
	for _, n := range p.running() {
		keys := n.Node.Stats().Monitored
		if len(keys) != len(p.jobs) {
			p.Fatalf("true-alerts: a node has only the jobs %q", jobsOf(n.Node))
		}
		for i, j := range p.jobs {
			k := &keys[i]
			if want := j.failed || j.isKilled; k.Failing() != want {
				p.Fatalf("true-alerts: %s is failing: %t, want %t", j.key, k.Failing(), want)
			}

			shown := &adminapi.MonitoredKey{LastGrant: &k.LastGrant, Interval: adminapi.Seconds(k.Interval)}
			due := j.started.Add(playedInterval)
			late := alertTolerance + max(0, j.mayDateUntil.Sub(j.started))
			if jobstate.IsOverdue(shown, due.Add(-alertTolerance)) || !jobstate.IsOverdue(shown, due.Add(late)) {
				p.Fatalf("true-alerts: %s is overdue from %s, want %s", j.key, k.LastGrant.Add(k.Interval), due.UTC())
			}
		}
	}
}
