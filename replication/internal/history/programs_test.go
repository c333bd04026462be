package history_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/nodetest"
)

// team starts clients, each with a new ID on a new machine.
type team struct {
	stage
	processes int
}

func (tm *team) start(name string) *hosttest.AsyncCaller {
	tm.processes++
	id := wire.ClientID(name, fmt.Sprint("pod", tm.processes), fmt.Sprintf("%022d", tm.processes))
	c := tm.ConnectAsync()
	c.Send("H " + id + " 1").Take()
	return c
}

// deploy holds a key from a new process, as the command does.
func (tm *team) deploy(name, key, release string, length time.Duration) {
	c := tm.start(name)
	grant := c.Send(fmt.Sprintf("A+note=deploy-%d 600 0 %s", tm.processes, key)).Expect(tm.t, "A ")[0]
	pass(length)
	c.Send(release+" "+nodetest.TokenOf(tm.t, grant)+" "+key).Expect(tm.t, "R ")
	c.HangUp()
}

func (tm *team) expectDeploys(when string, q replication.HistoryQuery, want int) {
	got := 0
	for _, r := range tm.Node.History(q).Records {
		if strings.HasPrefix(r.Who.Note, "deploy-") {
			got++
		}
	}
	if got != want {
		tm.t.Errorf("%s: got %d of %d deploys", when, got, want)
	}
}

// shop is a busy program that notes every lock.
type shop struct {
	workers int
	// hotKey is the key that all locks share. Without it, each lock has a new key.
	hotKey    string
	noteBytes int
	hold      time.Duration
}

// work lets new workers take about this many locks in all.
func (s shop) work(tm *team, locks int) {
	for worker := range s.workers {
		c := tm.start(fmt.Sprint("shop", worker))
		var acquires, releases []string
		for i := range locks / s.workers {
			order := tm.processes*locks + i
			fields := fmt.Sprint("600 0 order/", order)
			if s.hotKey != "" {
				fields = "600/* 0 " + s.hotKey
			}
			acquires = append(acquires, fmt.Sprintf("A+note=%0*d %s", s.noteBytes, order, fields))
		}
		for _, grant := range c.Send(acquires...).Expect(tm.t, hosttest.Times(len(acquires), "A ")...) {
			releases = append(releases, "R"+grant[1:])
		}
		pass(s.hold)
		c.Send(releases...).Expect(tm.t, hosttest.Times(len(releases), "R ")...)
		c.HangUp()
	}
}

// At full size, this plays two days with the default max_history.
func TestBusyProgramWithNotesLeavesDeploysInTheHistory(t *testing.T) {
	t.Parallel()
	hours, locksPerHour := effort.Of(2, 48), effort.Of(1000, 5000)
	for name, busy := range map[string]shop{
		"one worker, hot key":   {1, "stock", 16, 3 * time.Second},
		"one worker, new keys":  {1, "", wire.MaxNote, 50 * time.Microsecond},
		"fleet, the deploy key": {50, "prod", wire.MaxNote, 50 * time.Microsecond},
		"fleet, new keys":       {50, "", 16, 3 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onDisk(t, func(s stage, _ *memdisk.Dir) {
				s.Options.MaxHistory = effort.Of(512<<10, s.Options.MaxHistory)
				s.Options.FailureTimeout = time.Hour // Otherwise heartbeats take much of the test's time.
				s.Start()
				tm, deploys := &team{stage: s}, 0
				for hour := range hours {
					busy.work(tm, locksPerHour/2)
					if hour%effort.Of(1, 6) == 0 {
						tm.deploy("deploy", "prod", "R+outcome=ok", 0)
						tm.deploy("deploy", "prod", "R+outcome=ok", time.Minute)
						tm.deploy("anna", "staging", "R+manual", 3*time.Second)
						tm.deploy("migrate", "schema", "R", busy.hold)
						deploys += 4
					}
					busy.work(tm, locksPerHour/2)
					pass(time.Hour)
				}

				all, folded := replication.HistoryQuery{Limit: 1e6}, replication.HistoryQuery{Fold: true, Limit: 100}
				if s.Node.History(all).ThinnedUntil.IsZero() {
					s.t.Fatal("the program has not filled the history")
				}
				tm.expectDeploys("in memory", all, deploys)
				tm.expectDeploys("folded", folded, deploys)
				s.Kill()
				s.Start()
				busy.work(tm, locksPerHour)
				tm.expectDeploys("after a restart", all, deploys)
				tm.expectDeploys("folded after a restart", folded, deploys)
			})
		})
	}
}

func TestCommandWithTheNameOfABusyProgramStaysInTheHistory(t *testing.T) {
	onDisk(t, func(s stage, _ *memdisk.Dir) {
		s.Options.MaxHistory = 64 << 10
		s.Start()
		tm, busy := &team{stage: s}, shop{workers: 1}
		busy.work(tm, 300)
		tm.deploy("shop", "prod", "R+outcome=ok", 0)
		tm.deploy("shop", "prod", "R+manual", 0)
		busy.work(tm, 300)
		tm.expectDeploys("by key", replication.HistoryQuery{Key: "prod", Fold: true, Limit: 100}, 2)
	})
}

func TestFrequentJobWithOneNoteLeavesItsNamesakesTheirRows(t *testing.T) {
	onStage(t, func(s stage) {
		tm := &team{stage: s}
		for range 3 {
			tm.deploy("sh", "prod", "R+outcome=ok", 0)
		}
		c := tm.start("sh")
		for range 300 {
			c.Send("A+note=poll 60 0 inbox").Take()
			s.release(c, "inbox")
		}
		tm.expectDeploys("folded", replication.HistoryQuery{Fold: true, Limit: 100}, 3)
	})
}

func TestFailedDeploysOutlastAFloodOfCommandsAndARestart(t *testing.T) {
	onDisk(t, func(s stage, _ *memdisk.Dir) {
		s.Options.MaxHistory = 64 << 10
		s.Start()
		tm := &team{stage: s}
		for round := range 2 {
			tm.deploy("sh", "prod", "R+outcome=3", 0)
			for order := range 200 {
				tm.deploy("sh", fmt.Sprint("order/", order), "R+outcome=ok", 0)
			}
			pass(5 * time.Second)
			s.Kill()
			s.Start()
			tm.expectDeploys("after a restart", replication.HistoryQuery{Key: "prod", Limit: 100}, round+1)
		}
	})
}
