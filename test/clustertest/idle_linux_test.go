package clustertest

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/inuse"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

func TestLeakProbeReportsAnOpenConnection(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Setenv("CADDYLOCK_BINARY", "")
	cluster := Start(t, Config{Size: 2})
	cluster.AwaitIdle()
	active := cluster.Active()
	conn, err := active.dial(active.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	fmt.Fprint(conn, "A 3600 0 k\nA 3600 0 k\n")
	poll.UntilNil(t, func() error {
		report := fmt.Sprint(active.CheckLeaks())
		for _, want := range []string{"connections: 1 left", "waiters", "1 goroutines", "slots are taken", conn.LocalAddr().String()} {
			if !strings.Contains(report, want) {
				return fmt.Errorf("the report lacks %q: %s", want, report)
			}
		}
		return nil
	})
}

func TestNonzeroCountersAreLeaks(t *testing.T) {
	for _, state := range []inuse.State{{}, {Slots: 1}, {Slots: -1}, {Pending: 1}, {Authorized: 1}, {References: 2}} {
		if err := (usage{State: state}).check(); (err == nil) != (state == inuse.State{}) {
			t.Errorf("checking %+v: %v", state, err)
		}
	}
}

func TestExtraLastingGoroutineIsALeak(t *testing.T) {
	if extra := extraGoroutines([]string{"loop()", "loop()"}, map[string]int{"loop(": 1}); len(extra) != 1 {
		t.Errorf("got leaked goroutines %q, want one", extra)
	}
}

func TestFileOpenedTwiceIsALeak(t *testing.T) {
	before := openDescriptors()
	for _, leaked := range []bool{false, true} {
		file, err := os.Open("doc.go")
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if err := checkDescriptors(before, openDescriptors(), 0); strings.Contains(fmt.Sprint(err), "doc.go") != leaked {
			t.Errorf("got %v, want a leak: %t", err, leaked)
		}
	}
}
