package main

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

func TestMain(m *testing.M) {
	if os.Getenv(roleVariable) != "" {
		main()
		return
	}
	os.Exit(m.Run())
}

// redisFailed matches a failed Redis row. Failures of etcd are tolerated, because it needs a fast
// disk.
var redisFailed = regexp.MustCompile(`Redis.*\| failed.*`)

var rowOfCaddylock = regexp.MustCompile(`(?m)^\| ` + caddylockKind.name + ` +\|`)

// This is a smoke test of caddylock and of the products that are installed. It ignores the figures.
func TestEverythingIsMeasured(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"library/1", "library/64", "1x1", "8x64", "contended64", "tls/8x64", "async/8x64", "sync/8x64", "journal/8x64", "quorum/8x64",
		"grow/connections", "grow/waiters", "grow/locks", "grow/bytes", "grow/cores", "tail", "held", "crash", "handoff",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var out strings.Builder
			err := run(t.Context(), options{
				run:     regexp.MustCompile("^" + name + "$"),
				rounds:  2,
				slice:   20 * time.Millisecond,
				locks:   10_000,
				clients: 20,
				moves:   1,
			}, &out)
			t.Log(&out)
			if err != nil {
				t.Error(err)
			}
			if failed := redisFailed.FindString(out.String()); failed != "" {
				t.Error(failed)
			}
			if n := len(rowOfCaddylock.FindAllString(out.String(), -1)); n != 1 {
				t.Errorf("%s is in %d tables, want 1", caddylockKind.name, n)
			}
		})
	}
}

// No machine has core 8191, so every measurement on it must report a failure.
func TestServersArePinnedToCores(t *testing.T) {
	t.Parallel()
	for cores, works := range map[string]bool{"0": true, "8191": false} {
		for _, name := range []string{"1x1", "grow/cores", "tail", "held"} {
			var out strings.Builder
			err := run(t.Context(), options{
				run: regexp.MustCompile("^" + name + "$"), rounds: 1, slice: 20 * time.Millisecond, serverCores: cores,
				locks: 1000, clients: 20, moves: 1,
			}, &out)
			if (err == nil) != works {
				t.Errorf("%s on core %s: %v\n%s", name, cores, err, &out)
			}
		}
	}
}

func TestMissingProductsAreReported(t *testing.T) {
	t.Setenv("PATH", t.TempDir())
	var out strings.Builder
	if err := run(t.Context(), options{run: regexp.MustCompile("^none$")}, &out); err != nil {
		t.Error(err)
	}
	for _, k := range []kind{redisKind, etcdKind} {
		if !strings.Contains(out.String(), k.name+" is skipped") {
			t.Errorf("the output does not say that %s is missing:\n%s", k.name, &out)
		}
	}
}
