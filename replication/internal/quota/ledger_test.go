package quota

import (
	"runtime"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/nodetest"
)

func TestLimitHoldsUnderConcurrency(t *testing.T) {
	t.Parallel()
	var q Counter
	q.limit.Store(10)
	var taking sync.WaitGroup
	for range 8 {
		taking.Go(func() {
			for range 1000 {
				if q.Take() {
					if q.Used() < 1 {
						t.Error("a successful Take was not counted")
					}
					q.Return()
				}
			}
		})
	}
	taking.Wait()
	for range 10 {
		if !q.Take() {
			t.Fatal("Take failed below the limit")
		}
	}
	if q.Take() {
		t.Error("Take succeeded at the limit")
	}
}

func TestPruneForgetsOnlyFreedAccounts(t *testing.T) {
	t.Parallel()
	var l Ledger
	l.Configure(&config.Options{})
	used := l.Of("used")
	l.Of("unused")
	nodetest.Eventually(t, "one account is left", func() bool {
		runtime.GC()
		l.Prune()
		return len(l.accounts) == 1
	})
	if l.Of("used") != used {
		t.Error("an account in use was replaced")
	}
}
