//go:build unix

package conformance

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/conformance/proxy"
	"github.com/caddylock/caddylock/test/conformance/script"
)

// expectFailure plays steps, separated by semicolons, and returns the transcript. Some failures
// take the whole patience, so it begins with little, and allows more if the machine was too slow.
func expectFailure(t *testing.T, command []string, steps, want string) (transcript string) {
	t.Helper()
	scenarios, err := script.Parse("test.txt", "=== test\n"+strings.ReplaceAll(steps, ";", "\n"))
	if err != nil {
		t.Fatal(err)
	}
	for _, limit := range []time.Duration{200 * time.Millisecond, 2 * time.Second, *patience} {
		if transcript, err = Play(t, scenarios[0], &Drivers{Command: command}, limit); err == nil {
			break
		}
		if strings.Contains(err.Error(), want) {
			return transcript
		}
	}
	t.Fatalf("got error %v, want %q\n%s", err, want, transcript)
	return ""
}

// The cases that count requests use an acquire, because a client repeats a query whose reply is slow.
func TestWrongStepsFail(t *testing.T) {
	for steps, want := range map[string]string{
		"open; acquire key=k -> timeout":                 "want timeout from acquire, got ok",
		"open; acquire key=":                             "want ok from acquire, got invalid",
		"open; query key=k -> ok token=!0":               `token is "0", want !0`,
		"open -> ok took=1h..":                           "took is",
		"open; acquire key=k; acquire key=k":             "no answer to 3 acquire",
		"a: open; a: open":                               "used twice",
		"open; query key=k; sent Q other":                "no such event: sent Q other",
		"open; query key=k; sent node=2 Q k":             "no such event",
		"open; acquire key=k; mark; sent A * * k":        "no such event",
		"open; acquire key=k; repeat 2 sent A * * k":     "with $i = 2: timed out",
		"open; acquire key=k; count sent A * * k -> 0":   `events is "1", want 0`,
		"open; acquire key=k; count sent A * * k -> 2..": `events is "1", want 2..`,
		"open; connections -> 3":                         `connections is "2", want 3`,
		"unclosed: open; connections -> 2":               "2 connections are still open",
		"open; signal stop; close":                       "no answer to 2 close",
		"open; on sent R ... => drop":                    "the fault of line 3 never happened",
		"rival A 60 try k -> T k":                        `the rival got "A `,
		"rival -> A ...":                                 "the rival got no reply",
		"until Q k -> Q !0 ...":                          `the rival got "Q 0 0 0 k"`,
		"server nodes=2; active 2":                       "node 2 is not active",
		"assert 9007199254740993 < 9007199254740993":     "is not less than",
		"set x ab 2; assert $x is ab":                    `$x is "abab"`,
		"now $a; now $b; gap $a $b -> 1h..":              "the gap",
		"needs exit-release":                             "lacks exit-release",
		"cut":                                            "no such connection",
		"cut conn=$typo":                                 "$typo is not set",
		"count connected conn=!$typo -> 0":               "$typo is not set",
		"acquire key=$typo":                              "$typo is not set",
		"aquire key=k":                                   `"aquire" is not a step`,
		"on sent P => explode":                           "is not an action",
		"server colour=red":                              "colour",
		"crash 2":                                        "is not a node",
		"crash 1; stop 1":                                "not running",
		"open; connected -> 0":                           "use count",
	} {
		t.Run(steps, func(t *testing.T) {
			t.Parallel()
			expectFailure(t, goDriver, steps, want)
		})
	}
}

func TestFaultyDriversFail(t *testing.T) {
	const ready, drain = "echo ready; read -r id _; ", "; cat >/dev/null"
	for _, test := range []struct{ driver, steps, want string }{
		{"true" + drain, "query", `did not print and flush "ready"`},
		{"echo hello" + drain, "query", `began with "hello"`},
		{ready + "exit 3", "query", "ended too early: exit status 3"},
		{ready + "echo $id ok" + drain + "; exit 3", "query", "ended with exit status 3"},
		{ready + "echo $id ok; sleep 600", "query", "did not exit"},
		{ready + "echo $id ok" + drain + "; printf warning >&2", "query", "standard error: warning"},
		{ready + "echo $id ok; echo $id ok" + drain, "query", "unanswered command"},
		{ready + "echo $id ok message=two words" + drain, "query", "percent-encoded"},
		{ready + "echo $id invalid" + drain, "query -> invalid", "needs a message"},
		{ready + "echo a ok; read -r id _; echo $id ok" + drain, "a: query; query; pending a", "want no answer yet"},
	} {
		t.Run(test.want, func(t *testing.T) {
			t.Parallel()
			expectFailure(t, []string{"sh", "-c", test.driver}, test.steps, test.want)
		})
	}
}

func TestReusedDriverMustStillExitCleanly(t *testing.T) {
	t.Parallel()
	scenarios, err := script.Parse("test.txt", "=== test\na: query -> ok")
	if err != nil {
		t.Fatal(err)
	}
	const countsCommands = "echo ready; n=0; while read -r id _; do echo $id ok; n=$((n+1)); done; exit $n"
	drivers := &Drivers{Command: []string{"sh", "-c", countsCommands}, Reuse: true}
	for range 3 {
		if transcript, err := Play(t, scenarios[0], drivers, *patience); err != nil {
			t.Errorf("%v\n%s", err, transcript)
		}
	}
	if err := drivers.Close(*patience); err == nil || !strings.Contains(err.Error(), "exit status 3") {
		t.Errorf("got %v, want the exit status 3 of one process", err)
	}
}

func TestDriverInheritsNoLockVariables(t *testing.T) {
	t.Setenv("LOCK_NAME", "mine")
	expectFailure(t, []string{"sh", "-c", `echo "name=$LOCK_NAME tls=$LOCK_TLS"; cat`}, "env LOCK_TLS=true; open-env", `"name= tls=true"`)
}

func TestTranscriptShowsStepsAnswersLinesAndFaults(t *testing.T) {
	t.Parallel()
	got := expectFailure(t, goDriver, "open; on sent Q k => cut; query key=k -> lost", "test.txt:4: query key=k -> lost\nwant lost")
	for _, want := range []string{"line 2: open", "driver > 2 query key=k", "sent     Q#", "FAULT    cut", "received Q#", "driver < 2 ok"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in:\n%s", want, got)
		}
	}
}

func TestMalformedRequestsAreFound(t *testing.T) {
	t.Parallel()
	for line, wantErr := range map[string]bool{"A#1 30 0 k": false, "A#1 0 0 k": false, "A#1 30 k": true, "R#1 1e18 k": true} {
		err := checkRequests([]proxy.Event{{Label: proxy.Label{Hello: "1"}, Kind: proxy.Sent, Line: line}})
		if (err != nil) != wantErr {
			t.Errorf("%s: got error %v", line, err)
		}
	}
}
