package locktest_test

import (
	"errors"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

func TestNewForEnvIgnoresATeamsVariablesUntilTheTestEnds(t *testing.T) {
	t.Setenv("LOCK_TLS", "true")
	t.Setenv("LOCK_TLS_CA", filepath.Join(t.TempDir(), "missing.pem"))
	t.Setenv("LOCK_ACCESS_TOKEN", strings.Repeat("s", 32))

	synctest.Test(t, func(t *testing.T) {
		locktest.NewForEnv(t).Hold("k")
		if _, err := client.NewFromEnv(client.WithHook(nil)); err == nil {
			t.Error("an invalid option was accepted")
		}
		locks, err := client.NewFromEnv()
		if err != nil {
			t.Fatal(err)
		}
		if _, err := locks.Acquire(t.Context(), "k", client.WithWait(time.Minute)); !errors.Is(err, client.ErrTimeout) {
			t.Errorf("got %v, want a timeout", err)
		}
	})

	if _, err := client.NewFromEnv(); err == nil || !strings.Contains(err.Error(), "missing.pem") {
		t.Errorf("after the test: got %v, want an error about the CA", err)
	}
}
