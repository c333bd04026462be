package docs

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/workload"
)

func TestPrintedStepsRetireTheActiveNodeAndNoCallFails(t *testing.T) {
	t.Parallel()
	writeSync := func(r *reader) { r.run(`sed -i 's/^replication quorum/replication sync/' "$DIR/cluster.caddyfile"`) }
	for name, c := range map[string]struct {
		mode  string
		nodes int
		// prepare runs before the removal. It may be nil.
		prepare func(*reader)
		// isReplaced adds a node before the removal.
		isReplaced bool
		// isDown stops the node first of all, so the reader leaves out the commands for it.
		isDown bool
		// want is in the status afterwards.
		want string
	}{
		"replaced in a quorum":       {mode: "quorum", nodes: 3, isReplaced: true, want: "3 of 3 voters"},
		"down in a quorum":           {mode: "quorum", nodes: 3, isReplaced: true, isDown: true, want: "3 of 3 voters"},
		"down in a pair":             {mode: "sync", nodes: 2, isReplaced: true, isDown: true, want: "replication sync$"},
		"quorum that becomes a pair": {mode: "quorum", nodes: 3, prepare: writeSync, want: "replication sync$"},
		"down in such a quorum":      {mode: "quorum", nodes: 3, prepare: writeSync, isDown: true, want: "replication sync$"},
		"async pair":                 {mode: "async", nodes: 2, want: "single node"},
		"three in sync":              {mode: "sync", nodes: 3, want: "replication sync$"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTrial(t)
			var addrs []string
			for range c.nodes {
				addrs = append(addrs, ports.FreeWithOffset(t, pageOffset))
			}
			r.setUp("init --replication", c.mode, strings.Join(addrs, " "))
			r.repeat(as("default", "caddylock status --check | grep '^"+addrs[0]+" is active'"))
			token := r.run(as("default", "caddylock acquire held --lease 10m --wait 1m"))

			awaitCalls, stop := r.startCallers(addrs)
			defer stop()
			follow := func(command string) {
				steps := r.run(command)
				if c.isDown {
					steps = regexp.MustCompile(`.* caddy .*`+folderOf(addrs[0])+`/.*`).ReplaceAllString(steps, "")
				}
				r.takeSteps(steps, awaitCalls)
			}
			if c.isDown {
				r.run(`caddy stop --config "$DIR"/` + folderOf(addrs[0]) + "/Caddyfile")
			}
			if c.isReplaced {
				follow(`caddylock add-node --dir "$DIR" ` + ports.FreeWithOffset(t, pageOffset))
			}
			if c.prepare != nil {
				c.prepare(r)
			}
			follow(`caddylock remove-node --dir "$DIR" ` + addrs[0])

			r.repeat(as("default", "caddylock status --check | grep '"+c.want+"'"))
			r.run(as("default", "caddylock keep held "+token))
			r.expect(`grep -rw --exclude-dir caddy `+addrs[0]+` "$DIR" || echo exit $?`, "^exit 1$")
			awaitCalls()
		})
	}
}

func TestFirstPrintedStepFailsAfterASkippedDeployAndItsRemedyKeepsTheLocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		nodes int
		// isStarted starts the new node after the removal, so that it has never been the old one's peer.
		isStarted bool
	}{
		"single node":                     {nodes: 1},
		"single node and an empty second": {nodes: 1, isStarted: true},
		"quorum":                          {nodes: 3},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newTrial(t)
			var addrs []string
			for range c.nodes {
				addrs = append(addrs, ports.FreeWithOffset(t, pageOffset))
			}
			r.setUp("init", strings.Join(addrs, " "))
			token := r.run(as("default", "caddylock acquire held --lease 10m --wait 1m"))

			added := ports.FreeWithOffset(t, pageOffset)
			skipped := r.run(`caddylock add-node --dir "$DIR" ` + added)
			remove := `caddylock remove-node --dir "$DIR" ` + addrs[0]
			first := stepStart.Split(r.run(remove), -1)[1]
			if c.isStarted {
				r.run(startCommand.FindString(skipped))
				r.repeat(as("default", "caddylock status --check"))
			}
			if r.checkStatus(first, stepCommand.FindStringSubmatch(first)[1]) == nil {
				t.Fatalf("the first step passes:\n%s", first)
			}

			r.run(remedyCommand.FindStringSubmatch(first)[1])
			for _, addr := range slices.Concat(addrs[1:], []string{added, addrs[0]}) { // This is the order of deploy.
				r.run(`export XDG_DATA_HOME="$DIR"/` + folderOf(addr) + `; cd "$XDG_DATA_HOME"; caddy reload || caddy start`)
			}
			r.takeSteps(r.run(remove), func() {})
			r.run(as("default", "caddylock keep held --unavailable-after 1m "+token))
		})
	}
}

// The node that was removed last is only a standby, so it alone would not bring the lock back.
func TestRemedyKeepsTheLocksOfAPairThatWasReplacedWithoutADeploy(t *testing.T) {
	t.Parallel()
	r := newTrial(t)
	var addrs []string
	for range 4 {
		addrs = append(addrs, ports.FreeWithOffset(t, pageOffset))
	}
	old, added := addrs[:2], addrs[2:]
	r.setUp("init", strings.Join(old, " "))
	token := r.run(as("default", "caddylock acquire held --lease 10m --wait 1m"))

	r.run(`caddylock add-node --dir "$DIR" ` + strings.Join(added, " "))
	r.run(`caddylock remove-node --dir "$DIR" ` + old[0])
	first := stepStart.Split(r.run(`caddylock remove-node --dir "$DIR" `+old[1]), -1)[1]
	for _, addr := range added {
		r.run(startScript(addr))
	}
	r.repeat(as("default", "caddylock query held | grep free"))

	remedy := remedyCommand.FindStringSubmatch(first)[1]
	r.run(remedy)
	if strings.Contains(first, "every other node that you have removed") {
		r.run(strings.Replace(remedy, old[1], old[0], 1))
	}
	for _, addr := range slices.Concat(added, []string{old[1], old[0]}) {
		r.run(inFolderOf(addr, "caddy reload"))
	}
	r.repeat(as("default", "caddylock keep held "+token))
}

// folderOf returns the folder of a node on a loopback address.
func folderOf(addr string) string { return "nodes/" + strings.Replace(addr, ":", "_", 1) }

var (
	stepStart     = regexp.MustCompile(`(?m)^\d\. `)
	stepCommand   = regexp.MustCompile(`(?m)^     (.*)`)
	startCommand  = regexp.MustCompile(`.* caddy start .*`)
	remedyCommand = regexp.MustCompile(`'(caddylock .*)'`)
	nodesToList   = regexp.MustCompile(`table of nodes lists (\S+) beside (.*)\.`)
	votersToShow  = regexp.MustCompile(`\d+ of \d+ voters`)
	wordsToVanish = regexp.MustCompile(`no longer says .*"(.*)"`)
	healthyRow    = regexp.MustCompile(`(?m)^\S+ +(active|standby .*\bin sync)`)
)

// takeSteps runs the commands in the steps that add-node or remove-node has printed, and calls between before each.
func (r *reader) takeSteps(printed string, between func()) {
	r.t.Helper()
	for _, step := range stepStart.Split(printed, -1)[1:] {
		for _, command := range stepCommand.FindAllStringSubmatch(step, -1) {
			between()
			if strings.HasPrefix(step, "Repeat") || strings.HasPrefix(step, "Check") {
				poll.UntilNil(r.t, func() error { return r.checkStatus(step, command[1]) })
			} else {
				r.run(command[1])
			}
		}
	}
}

// checkStatus returns nil if the command shows what the step waits for.
func (r *reader) checkStatus(step, command string) error {
	status := r.run("unset LOCK_ADDR CADDY_ADMIN; " + command + " || true")
	if named := nodesToList.FindStringSubmatch(step); named != nil {
		lacksRow := func(addr string) bool { return !regexp.MustCompile(`(?m)^` + addr + `  `).MatchString(status) }
		if !slices.ContainsFunc(append(strings.Split(named[2], " and "), named[1]), lacksRow) {
			return nil
		}
	} else if unwanted := wordsToVanish.FindStringSubmatch(step); unwanted != nil {
		if strings.Contains(status, "begins at") && !strings.Contains(status, unwanted[1]) {
			return nil
		}
	} else if voters := votersToShow.FindString(step); voters != "" {
		if strings.Contains(status, voters) && !strings.Contains(status, "voters-differ") {
			return nil
		}
	} else {
		rows := strings.Join(healthyRow.FindAllString(status, -1), "\n")
		remaining := strings.Split(strings.TrimSpace(r.run(`set -- "$DIR"/teams/*/client.env; . "$1"; echo $LOCK_ADDR`)), ",")
		if !slices.ContainsFunc(remaining, func(addr string) bool { return !strings.Contains(rows, addr) }) {
			return nil
		}
	}
	return fmt.Errorf("%s\nprinted:\n%s", step, status)
}

// startCallers lets eight callers of the team default compete for two keys until stop, and fails the
// test if a call does. awaitCalls waits for further calls.
func (r *reader) startCallers(addrs []string) (awaitCalls, stop func()) {
	r.t.Helper()
	token, ca, _ := strings.Cut(strings.TrimSpace(r.run(as("default", `echo "$LOCK_ACCESS_TOKEN $LOCK_TLS_CA"`))), " ")
	locks, err := client.New(addrs, client.WithAccessToken(token), client.WithTLSFiles(client.TLSFiles{CA: ca}))
	must(r.t, err)

	var pairs atomic.Int64
	var stopped atomic.Bool
	var callers sync.WaitGroup
	for i := range 8 {
		callers.Go(func() {
			for !stopped.Load() {
				ctx, cancel := context.WithTimeout(context.Background(), scriptTimeout)
				err := workload.ClientPair(locks)(ctx, fmt.Sprint("busy", i%2))
				cancel()
				if err != nil {
					r.t.Errorf("a call failed: %v", err)
					return
				}
				pairs.Add(1)
			}
		})
	}

	stop = func() {
		stopped.Store(true)
		callers.Wait()
		workload.CloseNow(locks)
	}
	awaitCalls = func() {
		want := pairs.Load() + 16
		poll.Until(r.t, "further calls", func() bool { return pairs.Load() >= want })
	}
	return awaitCalls, stop
}
