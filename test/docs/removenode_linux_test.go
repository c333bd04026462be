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
		// isDown stops the node beforehand, so the reader skips that step.
		isDown bool
		// want is in the status afterwards.
		want string
	}{
		"replaced in a quorum": {
			mode: "quorum", nodes: 3, want: "3 of 3 voters",
			prepare: func(r *reader) { r.setUp("add-node", ports.FreeWithOffset(r.t, pageOffset)) },
		},
		"down in a quorum":           {mode: "quorum", nodes: 4, isDown: true, want: "3 of 3 voters"},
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
			if c.prepare != nil {
				c.prepare(r)
			}
			steps := r.run(`caddylock remove-node --dir "$DIR" ` + addrs[0])
			if c.isDown {
				r.run(stopCommand.FindString(steps))
				steps = stopCommand.ReplaceAllString(steps, "")
			}
			r.takeSteps(steps, awaitCalls)

			r.repeat(as("default", "caddylock status --check | grep '"+c.want+"'"))
			r.run(as("default", "caddylock keep held "+token))
			r.expect(`grep -rw --exclude-dir caddy `+addrs[0]+` "$DIR" || echo exit $?`, "^exit 1$")
			awaitCalls()
		})
	}
}

var (
	stepStart    = regexp.MustCompile(`(?m)^\d\. `)
	stepCommand  = regexp.MustCompile(`(?m)^     (.*)`)
	stopCommand  = regexp.MustCompile(`.* caddy stop .*`)
	votersToShow = regexp.MustCompile(`\d+ of \d+ voters`)
	healthyRow   = regexp.MustCompile(`(?m)^\S+ +(active|standby .*\bin sync)`)
)

// takeSteps runs the commands in the steps that remove-node has printed, and calls between before each.
func (r *reader) takeSteps(printed string, between func()) {
	r.t.Helper()
	for _, step := range stepStart.Split(printed, -1)[1:] {
		for _, command := range stepCommand.FindAllStringSubmatch(step, -1) {
			between()
			if strings.HasPrefix(step, "Repeat") {
				poll.UntilNil(r.t, func() error { return r.checkStatus(step, command[1]) })
			} else {
				r.run(command[1])
			}
		}
	}
}

// checkStatus returns nil if the command shows what the step waits for.
func (r *reader) checkStatus(step, command string) error {
	status := r.run("unset LOCK_ADDR CADDY_ADMIN; " + command)
	if voters := votersToShow.FindString(step); voters != "" {
		if strings.Contains(status, voters) && !strings.Contains(status, "voters-differ") {
			return nil
		}
	} else {
		rows := strings.Join(healthyRow.FindAllString(status, -1), "\n")
		remaining := strings.Split(strings.TrimSpace(r.run(as("default", "echo $LOCK_ADDR"))), ",")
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
