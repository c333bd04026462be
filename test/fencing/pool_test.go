//go:build linux

package fencing

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/poll"
)

// Four workers of two runs share the three databases that are in service, so one has to wait.
// The runs have different roles, which are no superusers, and a third role has left a database behind.
func TestPytestExampleGivesEachWorkerOfTwoRunsItsOwnPostgresDatabase(t *testing.T) {
	postgres, dir := startPostgres(t), t.TempDir()
	copyInto(t, dir, "../../docs/examples/conftest.py")
	copyInto(t, dir, "holders/pool_suite.py")

	addr := startLockServer(t)
	locks, err := client.New([]string{addr})
	must(t, err)
	t.Cleanup(func() { _ = locks.Close(context.Background()) })
	for _, outOfService := range "34567" {
		_, err := locks.Acquire(t.Context(), "billing/databases/test_"+string(outOfService))
		must(t, err)
	}

	execute(t, postgres.db, "CREATE DATABASE test_0")
	var runs sync.WaitGroup
	t.Cleanup(runs.Wait)
	for _, role := range []string{"alice", "bob"} {
		execute(t, postgres.db, "CREATE ROLE "+role+" LOGIN CREATEDB")
		run := pytestCommand(t, dir, addr, postgres.addr, role)
		runs.Go(func() {
			if output, err := run.CombinedOutput(); err != nil {
				t.Errorf("pytest: %v\n%s", err, output)
			}
		})
	}

	uses := func() int {
		files, err := filepath.Glob(filepath.Join(dir, "test_[012]_*.used"))
		must(t, err)
		return len(files)
	}
	must(t, poll.Within(t.Context(), patience, func() error {
		pool, err := locks.Query(t.Context(), "billing/databases/test_{0..7}")
		if err == nil && (uses() != 3 || pool.Waiters != 1) {
			return fmt.Errorf("%d workers have a database and %d wait, want 3 and 1", uses(), pool.Waiters)
		}
		return err
	}))

	must(t, os.WriteFile(filepath.Join(dir, "proceed"), nil, 0o600))
	runs.Wait()
	if got := uses(); got != 4 {
		t.Errorf("%d workers had a database, want 4", got)
	}
}

func pytestCommand(t *testing.T, dir, locks, postgres, role string) *exec.Cmd {
	here, err := os.Getwd()
	must(t, err)
	host, port, err := net.SplitHostPort(postgres)
	must(t, err)

	run := exec.CommandContext(t.Context(), here+"/holders/build/venv/bin/pytest", "-n2", "--dist=each", "pool_suite.py")
	run.Dir = dir
	run.Env = []string{
		"PYTHONPATH=" + here + "/../../client/python/src", "TMPDIR=" + t.TempDir(),
		"LOCK_ADDR=" + locks, "PGHOST=" + host, "PGPORT=" + port, "PGUSER=" + role,
	}
	return run
}

func copyInto(t *testing.T, dir, file string) {
	text, err := os.ReadFile(file)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, filepath.Base(file)), text, 0o600))
}
