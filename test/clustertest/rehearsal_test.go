//go:build unix

package clustertest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// rehearsal is a running "caddy lock bench".
type rehearsal struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdout bytes.Buffer
	log    string // the file with its standard error
}

// interruption has the fields of an interruption that do not depend on timing.
type interruption struct {
	From, To, Cause string
	HeldLock        string `json:"held_lock"`
}

// rehearse starts a bench that runs until it is stopped, and waits for its load. It lists the
// standbys first, so the bench has to find the active node.
func rehearse(t *testing.T, cluster *Cluster, workload string) *rehearsal {
	t.Helper()
	addrs := cluster.Addrs()
	slices.Reverse(addrs)
	r := &rehearsal{t: t, log: cluster.Nodes[0].Path("bench")}
	r.cmd = cluster.Nodes[0].Command("lock", "bench", "--json", "--duration", "1h", "--workload", workload, "--addr", strings.Join(addrs, ","))
	log, err := os.Create(r.log)
	if err != nil {
		t.Fatal(err)
	}
	defer log.Close()
	r.cmd.Stdout, r.cmd.Stderr = &r.stdout, log
	if err := r.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = r.cmd.Process.Kill()
		_ = r.cmd.Wait()
	})
	r.await(loaded)
	return r
}

// Patterns of the progress lines.
const (
	loaded  = `, [1-9]\d* pairs/s`
	stalled = `(, 0 pairs/s.*){3}`
)

// await waits until standard error matches pattern, and returns the submatches.
func (r *rehearsal) await(pattern string) (match []string) {
	r.t.Helper()
	poll.UntilNil(r.t, func() error {
		text, _ := os.ReadFile(r.log)
		if match = regexp.MustCompile("(?s)" + pattern).FindStringSubmatch(string(text)); match == nil {
			return fmt.Errorf("bench has not printed %q:\n%s", pattern, text)
		}
		return nil
	})
	return match
}

// awaitResumed waits for load after the given number of interruptions.
func (r *rehearsal) awaitResumed(count int) {
	r.t.Helper()
	r.await(strings.Repeat("callers waited.*", count) + loaded)
}

// stop ends the bench and checks its report. An empty Cause in want matches any cause.
func (r *rehearsal) stop(want ...interruption) {
	r.t.Helper()
	_ = r.cmd.Process.Signal(syscall.SIGTERM)
	_ = r.cmd.Wait()
	r.t.Log(&r.stdout)
	var got struct{ Interruptions []interruption }
	err := json.Unmarshal(r.stdout.Bytes(), &got)
	if err != nil || !slices.EqualFunc(got.Interruptions, want, func(got, want interruption) bool {
		want.Cause = cmp.Or(want.Cause, got.Cause)
		return got == want
	}) {
		r.t.Errorf("got %+v (%v), want %+v", got.Interruptions, err, want)
	}
}

// wantNoBenchLocks does not poll, because the locks would expire meanwhile.
func wantNoBenchLocks(t *testing.T, active *Node) {
	t.Helper()
	if printed, err := active.lock("ls"); err != nil || strings.Contains(printed, "bench/") {
		t.Errorf("got %v and these locks, want none:\n%s", err, printed)
	}
}

func TestProcessBenchFollowsActiveNode(t *testing.T) {
	effort.SkipUnlessFull(t, "keeps a cluster busy for seconds")
	t.Parallel()
	for _, workload := range []string{"2x8", "contended3x2"} {
		t.Run(workload, func(t *testing.T) {
			t.Parallel()
			cluster := Start(t, Config{Options: "failback_delay 100ms"})
			a, b, c := cluster.Nodes[0], cluster.Nodes[1], cluster.Nodes[2]
			cluster.AwaitActive(a)
			r := rehearse(t, cluster, workload)
			handOff := func() {
				if printed, err := b.lock("handoff", "--to", c.Addr, "--for", "10m"); err != nil {
					t.Fatalf("%v: %s", err, printed)
				}
			}
			for i, fault := range []func(){a.Stop, a.Start, a.Kill, handOff} {
				cluster.AwaitInSync()
				fault()
				r.awaitResumed(i + 1)
			}
			r.stop(
				interruption{a.Addr, b.Addr, "redirected", "kept"},
				interruption{b.Addr, a.Addr, "redirected", "kept"},
				interruption{a.Addr, b.Addr, "disconnected", "kept"},
				interruption{b.Addr, c.Addr, "redirected", "kept"},
			)
			wantNoBenchLocks(t, c)
		})
	}
}

func TestProcessBenchLeavesFrozenNode(t *testing.T) {
	effort.SkipUnlessFull(t, "keeps a cluster busy for seconds")
	t.Parallel()
	cluster := Start(t, Config{Size: 2, Options: "failure_timeout 3s\nfailback_delay 100ms"})
	a, b := cluster.Nodes[0], cluster.Nodes[1]
	cluster.AwaitActive(a)
	r := rehearse(t, cluster, "2x8")
	a.Signal(syscall.SIGSTOP)
	r.awaitResumed(1)
	a.Signal(syscall.SIGCONT)
	r.awaitResumed(2)
	r.stop(interruption{a.Addr, b.Addr, "silent", "kept"}, interruption{b.Addr, a.Addr, "", "kept"})
	wantNoBenchLocks(t, a)
}

func TestProcessBenchWaitsForLoneNode(t *testing.T) {
	effort.SkipUnlessFull(t, "keeps a node busy for seconds")
	t.Parallel()
	cluster := Start(t, Config{Size: 1})
	n := cluster.Nodes[0]
	r := rehearse(t, cluster, "2x8")
	n.Signal(syscall.SIGSTOP)
	r.await(stalled)
	n.Signal(syscall.SIGCONT)
	r.awaitResumed(1)
	cluster.Restart(n)
	r.awaitResumed(2)
	r.stop(interruption{n.Addr, n.Addr, "silent", "kept"}, interruption{n.Addr, n.Addr, "disconnected", "kept"})
	wantNoBenchLocks(t, n)
}

func TestProcessBenchReportsLockKeptByJournal(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	cluster := Start(t, Config{Size: 1})
	n := cluster.Nodes[0]
	r := rehearse(t, cluster, "2x8")
	n.Kill()
	n.Start()
	r.awaitResumed(1)
	r.stop(interruption{n.Addr, n.Addr, "disconnected", "kept"})
}

func TestProcessBenchReportsCrashesOfLoneNode(t *testing.T) {
	effort.SkipUnlessFull(t, "keeps a node busy for seconds")
	t.Parallel()
	cluster := Start(t, Config{Size: 1, Options: "journal off"})
	n := cluster.Nodes[0]
	r := rehearse(t, cluster, "2x8")
	n.Kill()
	n.Start()
	// The holder finds out first if its renewal is due during the restart.
	fate := r.await(`held lock: (granted-twice|lost)`)[1]
	r.awaitResumed(1)
	n.Kill()
	r.await("callers waited.*" + stalled)
	r.stop(interruption{n.Addr, n.Addr, "disconnected", fate}, interruption{n.Addr, "", "disconnected", "unknown"})
	r.await("may stay held")
}
