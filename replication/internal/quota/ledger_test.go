package quota

import (
	"runtime"
	"testing"

	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/poll"
)

func TestPruneForgetsOnlyFreedAccounts(t *testing.T) {
	t.Parallel()
	var l Ledger
	l.Configure(&config.Options{})
	used := l.Of("used")
	l.Of("unused")
	poll.Until(t, "one account is left", func() bool {
		runtime.GC()
		l.Prune()
		return len(l.accounts) == 1
	})
	if l.Of("used") != used {
		t.Error("an account in use was replaced")
	}
}
