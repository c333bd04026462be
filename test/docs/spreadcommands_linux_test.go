package docs

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/election"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

func TestCrontabLineForWorkersRunsOnlyWhileEachShardHasOne(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	const page = "docs/use/election.md"
	r := newTeamMember(t)
	shell := regexp.MustCompile(`(?m)^SHELL=(.*)`).FindStringSubmatch(r.block(page, "shards-served"))[1]
	if _, err := exec.LookPath(shell); err != nil {
		t.Skip("bash is not installed")
	}
	r.save("line", r.cronCommand(page, "shards-served"))
	r.install("worker", "#!/bin/sh\necho working; exec sleep 600")
	startWorker := func() *process {
		worker := r.start("exec " + r.block(page, "--any"))
		worker.await("^working$")
		return worker
	}

	for range 3 {
		startWorker()
	}
	r.run("caddylock monitor billing/shards-served 5m --envfile client.env")
	const check = "caddylock status --check-jobs billing/shards-served --envfile client.env"
	r.expect("! "+shell+" line", noOutput)
	r.expect(check, "no run yet")

	fourth := startWorker()
	r.expect(shell+" line", noOutput)
	r.expect(check, "on time")

	must(t, fourth.shell.Process.Signal(syscall.SIGTERM))
	_ = fourth.wait() // It has the exit code of the signal.
	r.expect("! "+shell+" line", noOutput)
}

func TestSpreadGuideListsTheReplicasAndPausesAShard(t *testing.T) {
	t.Parallel()
	const shard = "billing/outbox/3"
	r := newReader(t)
	r.startServer()
	server := r.local.Replace("127.0.0.1:7301")
	r.save("client.env", "LOCK_ADDR="+server)
	r.local = strings.NewReplacer("/etc/billing", r.home)

	shards := make([]string, 16)
	for i := range shards {
		shards[i] = fmt.Sprint("billing/outbox/", i)
	}
	var workers atomic.Int32 // of the shard
	for _, name := range []string{"a", "b", "c"} {
		locks, err := client.New([]string{server}, client.WithName(name))
		must(t, err)
		t.Cleanup(func() { _ = locks.Close(context.Background()) })
		spread, err := election.NewSpread(locks, "billing/outbox", shards,
			election.WithInterval(50*time.Millisecond), election.WithErrorHandler(func(error) {}))
		must(t, err)
		t.Cleanup(spread.Start(t.Context(), func(ctx context.Context, key string) error {
			if key == shard {
				workers.Add(1)
				defer workers.Add(-1)
			}
			<-ctx.Done()
			return nil
		}))
	}

	poll.UntilNil(t, func() error {
		listed := r.run(r.block(spreadPage, "caddylock ls"))
		var loads []int
		for _, name := range []string{"a", "b", "c"} {
			loads = append(loads, len(regexp.MustCompile(`(?m)^billing/outbox/\d.*\b`+name+`@`).FindAllString(listed, -1)))
		}
		slices.Sort(loads)
		if !slices.Equal(loads, []int{5, 5, 6}) || !strings.Contains(listed, r.span(spreadPage, "spread-of-")) {
			return fmt.Errorf("got the loads %d, want 5, 5 and 6, and the group's key:\n%s", loads, listed)
		}
		return nil
	})

	// Only a person at a prompt may leave out the token.
	release := strings.TrimSpace(r.block(spreadPage, "caddylock release")) +
		` "$(caddylock query ` + shard + ` | sed 's/.*token=\([0-9]*\).*/\1/')"`
	pause := r.start(r.block(spreadPage, "caddylock acquire"))
	r.awaitKey(shard, 1, 1)
	r.run(release)
	pause.succeed()
	poll.Until(t, "the worker has stopped", func() bool { return workers.Load() == 0 })
	r.expect("caddylock show "+shard, "bad message")

	r.run(release)
	poll.Until(t, "the shard has a worker again", func() bool { return workers.Load() == 1 })
}
