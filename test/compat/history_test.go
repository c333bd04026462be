package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// pastRecords is the part of /lock/history that outlasts a restart.
type pastRecords struct {
	KnownSince string           `json:"known_since"`
	Records    []map[string]any `json:"records"`
}

// stageHistory leaves a stopped node with a history, and returns what the same program restores from it.
func stageHistory(t *testing.T, cluster *clustertest.Cluster) string {
	node := cluster.Nodes[0]
	p := &prober{t: t, found: make(features), active: node}
	p.history()
	node.Stop()
	stopped := t.TempDir()
	replaceDir(t, stopped, node.DataDir())

	startAll(cluster)
	var past pastRecords
	poll.Until(t, "the node has read its history", func() bool {
		getJSON(t, node, "/lock/history", &past)
		return len(past.Records) > 0
	})
	node.Kill()
	replaceDir(t, node.DataDir(), stopped)

	text, err := json.MarshalIndent(past, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	return string(text) + "\n"
}

func checkKnowsTheHistory(t *testing.T, cluster *clustertest.Cluster, staged string) {
	var want pastRecords
	if err := json.Unmarshal([]byte(staged), &want); err != nil {
		t.Fatal(err)
	}

	startAll(cluster)
	poll.UntilNil(t, func() error {
		var got pastRecords
		getJSON(t, cluster.Nodes[0], "/lock/history", &got)
		if got.KnownSince != want.KnownSince {
			return fmt.Errorf("the history begins at %s, want %s", got.KnownSince, want.KnownSince)
		}
		for _, record := range want.Records {
			if !slices.ContainsFunc(got.Records, func(other map[string]any) bool { return difference(record, other) == "" }) {
				return fmt.Errorf("the record %v is missing in %v", record, got.Records)
			}
		}
		return nil
	})
	awaitInStatus(t, cluster.Nodes[0], `"last_success":"`)
	awaitInStatus(t, cluster.Nodes[0], `"exit_code":3`)
}

func TestRollingBackKeepsTheHistory(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.New(t, clustertest.Config{Size: 1, Options: options + "\n" + recordEverything})
	node := cluster.Nodes[0]
	startAll(cluster)
	stageHistory(t, cluster)

	node.Binary = program
	startAll(cluster)
	poll.Until(t, "the earlier release shows the failed run", func() bool {
		var past adminapi.History
		getJSON(t, node, "/lock/history", &past)
		return slices.ContainsFunc(past.Records, func(record adminapi.Record) bool { return record.ExitCode == 3 })
	})
}

func TestEarlierReleaseReadsShortRefusalsAsAPeerAndAfterARollback(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	cluster := clustertest.Start(t, clustertest.Config{Size: 2, Binaries: []string{"", program}, Options: "failback_delay 1h\nlong_wait 1h"})
	active, standby := cluster.Nodes[0], cluster.Nodes[1]
	awaitRefusals := func(node *clustertest.Node) {
		t.Helper()
		poll.Until(t, "the earlier release shows each refusal with its holder", func() bool {
			var past adminapi.History
			answer, err := node.AdminRequest(clustertest.Timeout, http.MethodGet, "/lock/history?local=true&note=customer", "")
			if err != nil || json.Unmarshal([]byte(answer), &past) != nil {
				return false // The node may still be starting.
			}
			lacksHolder := func(r adminapi.Record) bool { return len(r.Holders)+len(r.PoolHolders) == 0 }
			return len(past.Records) == 3 && !slices.ContainsFunc(past.Records, lacksHolder)
		})
	}

	caller := nodetest.Dial(t, active.Addr)
	caller.Greet(wire.ClientID("gateway", "web1", strings.Repeat("x", 22)), 1)
	caller.Acquire("3600", "gpu/0")
	caller.Acquire("3600", "gpu/1")
	caller.Expect("A+note=customer 60 try gpu/0", "T gpu/0")
	caller.Expect("A+note=customer 60 0.01 gpu/0", "T gpu/0")
	caller.Expect("L 1 gpu/0\nL 1 gpu/1\nA#1+note=customer 60 try -", "T#1 gpu/{0..1}")
	caller.HangUp()
	awaitRefusals(standby)

	standby.Stop() // So the records can only come from the node's own file.
	active.Stop()
	active.Binary = program
	active.Start()
	awaitRefusals(active)
}

// foldedRuns returns how many runs the rows of a node's folded history stand for.
func foldedRuns(t testing.TB, node *clustertest.Node, parameters string) (count int) {
	t.Helper()
	var past adminapi.History
	getJSON(t, node, "/lock/history?event=run&fold=true"+parameters, &past)
	for _, row := range past.Records {
		count += 1 + row.Repeats
	}
	return count
}

// expectRunsOrAGap asks the question of a key's timeline, which a peer of an earlier release may not understand.
func expectRunsOrAGap(t *testing.T, node *clustertest.Node, want int) {
	t.Helper()
	var past adminapi.History
	getJSON(t, node, "/lock/history?key=job&overlap=true&until=2999-01-01T00:00:00Z", &past)
	if got := len(past.Records); got > want || (got < want && len(past.Unanswered) == 0) {
		t.Errorf("%s has %d runs and names the nodes %+v, want %d runs or a gap", node.Addr, got, past.Unanswered, want)
	}
}

func TestRollingUpgradeRollbackAndCrashCountEachRecordOnce(t *testing.T) {
	t.Parallel()
	program := lastRelease.program(t)
	eachMode(t, func(t *testing.T, mode string) {
		cluster := clustertest.Start(t, clustertest.Config{Binaries: []string{program, program, program}, Options: "failback_delay 1h\nreplication " + mode})
		runs := 0
		expectRuns := func(step, parameters string) {
			t.Helper()
			for _, node := range cluster.Running() {
				poll.UntilNil(t, func() error {
					if got := foldedRuns(t, node, parameters); got > runs {
						t.Fatalf("%s: %s counts %d runs, want %d", step, node.Addr, got, runs)
					} else if got < runs {
						return fmt.Errorf("%s: %s counts only %d runs of %d", step, node.Addr, got, runs)
					}
					return nil
				})
			}
		}
		runOn := func(node *clustertest.Node, step string) {
			t.Helper()
			activate(t, cluster, node)
			caller := nodetest.Dial(t, node.Addr)
			defer caller.HangUp()
			for range 3 {
				caller.Call("R+final+outcome=ok " + caller.Acquire("60", "job") + " job")
				runs++
			}
			expectRuns(step, "")
		}

		for _, node := range cluster.Nodes {
			runOn(node, "before its upgrade")
			replace(cluster, node, "")
			runOn(node, "after its upgrade")
			expectRunsOrAGap(t, node, runs)
		}
		expectRuns("in each node's own copy", "&local=true")

		first := cluster.Nodes[0]
		replace(cluster, first, program)
		runOn(first, "after the rollback")
		replace(cluster, first, "")
		runOn(first, "after the second upgrade")
		expectRuns("in each node's second copy", "&local=true")

		first.Kill()
		expectRuns("after the crash", "")
		first.Start()
		cluster.AwaitInSync()
		expectRuns("after the return", "")
	})
}

func TestMixedPairCopiesTheHistoryAndNamesTheTimeThatACrashLeavesUnknown(t *testing.T) {
	t.Parallel()
	eachOrder(t, func(t *testing.T, first, second string) {
		cluster := clustertest.Start(t, clustertest.Config{Size: 2, Binaries: []string{first, second}, Options: "failback_delay 1h"})
		active, standby := cluster.Nodes[0], cluster.Nodes[1]

		const runs = 150 // They fill several pages.
		caller := nodetest.Dial(t, active.Addr)
		for round := 1; round <= 2; round++ { // The second round finds the connection of the first.
			for i := range runs {
				key := fmt.Sprintf("job/%d/%0800d", round, i)
				caller.Call("R+final+outcome=ok " + caller.Acquire("60", key) + " " + key)
			}
			poll.Until(t, "the standby has a copy of every run", func() bool {
				return foldedRuns(t, standby, "&local=true&limit=1000") == round*runs
			})
		}
		caller.HangUp()

		active.Kill()
		cluster.AwaitActive(standby)
		var past adminapi.History
		getJSON(t, standby, "/lock/history?limit=1", &past)
		namesActive := func(gap adminapi.Gap) bool { return gap.Node == active.Addr }
		if got := foldedRuns(t, standby, "&limit=1000"); got != 2*runs || !slices.ContainsFunc(past.Unknown, namesActive) {
			t.Errorf("got %d runs and the gaps %+v, want %d runs and a gap of %s", got, past.Unknown, 2*runs, active.Addr)
		}
	})
}
