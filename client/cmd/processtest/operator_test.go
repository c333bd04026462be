//go:build unix

package processtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/internal/health"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// adminShell is a shell against a lock server whose Caddy has an admin endpoint.
type adminShell struct {
	*shell
	server *caddytest.Server
}

func newOperator(t *testing.T) *adminShell {
	t.Helper()
	o := &adminShell{shell: newShell(t)}
	o.admin = ports.Free(t)
	// The raw connections in these tests do not ping while they wait.
	o.server = o.serveWith(`"client_timeout":"1h"`)
	return o
}

func (o *adminShell) wantAdmin(code int, args ...string) (stdout, stderr string) {
	o.t.Helper()
	return o.want(code, append(args, "--address", o.admin)...)
}

// acquire returns the token.
func (o *adminShell) acquire(key string) string {
	o.t.Helper()
	token, _ := o.want(0, "acquire", key, "--lease", "1h")
	return strings.TrimSpace(token)
}

// addWaiter starts a process that waits for a held key and exits once it is granted.
func (o *adminShell) addWaiter(key string) {
	o.t.Helper()
	cmd := o.caddylock("acquire", key)
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.awaitWaiter(key)
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("missing %q in\n%s", part, text)
		}
	}
}

func TestProcessOperatorFindsHolderAndForceReleases(t *testing.T) {
	o := newOperator(t)
	token := o.acquire("deploy/prod")
	o.acquire("deploy/test")
	o.addWaiter("deploy/prod")

	out, _ := o.wantAdmin(0, "status")
	wantParts(t, out, "single node, no peers configured", "2 keys are held, 1 waiter", `deploy/prod  "`)
	if strings.Contains(out, "deploy/test") {
		t.Errorf("status lists a key without waiters:\n%s", out)
	}
	out, _ = o.wantAdmin(0, "ls", "deploy/")
	wantParts(t, out, "KEY ", "deploy/prod  ", "deploy/test  ")
	out, _ = o.wantAdmin(0, "ls", "--waiting")
	if strings.Count(out, "\n") != 2 {
		t.Errorf("got\n%swant one key", out)
	}
	out, _ = o.wantAdmin(0, "show", "deploy/prod")
	wantParts(t, out, "key       deploy/prod\n", "token     "+token+"\n", "waiters   1\n", " at 127.0.0.1:", "never")

	_, stderr := o.wantAdmin(cli.ExitUsage, "force-release", "deploy/prod")
	wantParts(t, stderr, "--token", "--yes")
	o.wantAdmin(cli.ExitRefused, "force-release", "deploy/prod", "--token", "5")
	out, _ = o.wantAdmin(0, "force-release", "deploy/prod", "--token", token)
	wantParts(t, out, "force-released deploy/prod, held by ", "; 1 waiter, and the first connected one gets the lock")
	o.want(cli.ExitNotHeld, "release", "deploy/prod", token)
	o.wantAdmin(0, "force-release", "deploy/test", "--yes")
	o.wantAdmin(cli.ExitNotHeld, "force-release", "deploy/test", "--yes")
	o.wantAdmin(cli.ExitNotHeld, "show", "deploy/test")
	if out, stderr = o.wantAdmin(0, "ls", "deploy/test"); out != "" || stderr != "" {
		t.Errorf("got stdout %q and stderr %q, want no output", out, stderr)
	}
}

func TestProcessForceReleaseByHolder(t *testing.T) {
	o := newOperator(t)
	const carefree, careful = "carefree-client-0001", "careful-client-00001"
	for _, holder := range []struct{ id, keys string }{{carefree, "a/1 a/2 b/1"}, {careful, "a/3"}} {
		c := nodetest.Dial(t, o.addr)
		c.Greet(holder.id, 1)
		for key := range strings.FieldsSeq(holder.keys) {
			c.Acquire("3600", key)
		}
	}
	out, _ := o.wantAdmin(0, "ls", "--holder", carefree, "--json")
	if strings.Count(out, "\n") != 3 || strings.Contains(out, careful) {
		t.Errorf("got\n%swant the three keys of one client", out)
	}
	out, stderr := o.wantAdmin(0, "ls", "a/", "--holder", "127.0.0.1", "--limit", "2")
	if strings.Count(out, "\n") != 3 {
		t.Errorf("got\n%swant two keys", out)
	}
	wantParts(t, stderr, "there are more keys")

	_, stderr = o.wantAdmin(cli.ExitUsage, "force-release", "a/", "--holder", carefree)
	wantParts(t, stderr, "--yes")
	out, _ = o.wantAdmin(0, "force-release", "a/", "--holder", carefree, "--yes")
	wantParts(t, out, "force-released 2 locks held by "+carefree)
	o.wantAdmin(cli.ExitNotHeld, "force-release", "a/", "--holder", carefree, "--yes")
	out, _ = o.wantAdmin(0, "force-release", "--holder", carefree, "--yes")
	wantParts(t, out, "force-released 1 lock held by "+carefree)
	out, _ = o.wantAdmin(0, "ls")
	wantParts(t, out, "a/3 ")
	if strings.Contains(out, "b/1") {
		t.Errorf("a lock is left:\n%s", out)
	}
}

func TestProcessCommandsAcceptQuotedKeys(t *testing.T) {
	o := newOperator(t)
	const key, printed = `deploy/"prod" and`, `"deploy/\"prod\"\x20and"`
	token := o.acquire(key)
	out, _ := o.wantAdmin(0, "ls")
	wantParts(t, out, printed)
	for _, args := range [][]string{{"ls", printed}, {"show", printed}} {
		out, _ := o.wantAdmin(0, args...)
		wantParts(t, out, printed)
	}
	out, _ = o.want(0, "query", printed)
	wantParts(t, out, printed+" held token="+token)
	o.want(0, "keep", printed, token)
	o.want(0, "release", printed, token)
	o.acquire(printed)
	o.wantAdmin(0, "force-release", key, "--yes")
	if out, _ := o.want(0, "run", printed, "--", "sh", "-c", `echo "$LOCK_KEY"`); out != key+"\n" {
		t.Errorf("the command runs under the lock %q", out)
	}
	_, stderr := o.wantAdmin(cli.ExitNotHeld, "show", "dep…and")
	wantParts(t, stderr, "caddylock ls | cat")
}

func TestProcessKeysAreCompleted(t *testing.T) {
	o := newOperator(t)
	o.acquire("deploy/prod")
	o.acquire("deploy/with spaces")
	o.acquire("other")
	out, _, _ := o.finish(o.caddy("__complete", "lock", "show", "--address", o.admin, "dep"))
	if !strings.HasPrefix(out, "deploy/prod\n:4\n") {
		t.Errorf("got completions %q, want deploy/prod", out)
	}
	for typed, want := range map[string]string{"run|": ":4\n", "run|k|--|./": ":0\n", "handoff|": ":4\n"} {
		out, _, _ := o.finish(o.caddy(append([]string{"__complete", "lock"}, strings.Split(typed, "|")...)...))
		if out != want {
			t.Errorf("completing %s: got %q, want %q", typed, out, want)
		}
	}
}

func TestProcessShowTruncatesLongQueue(t *testing.T) {
	o := newOperator(t)
	o.acquire("k")
	nodetest.Dial(t, o.addr).Send(slices.Repeat([]string{"A 60 0 k"}, 1005)...)
	poll.Until(t, "all wait", func() bool {
		held, _ := o.want(0, "query", "k")
		return strings.HasSuffix(held, "waiters=1005\n")
	})
	out, _ := o.wantAdmin(0, "show", "k")
	wantParts(t, out, "waiters   1005\n", "\n1000  ", "\nand 5 more\n")
}

func TestProcessOperatorCommandsPrintJSON(t *testing.T) {
	o := newOperator(t)
	token := o.acquire("k")
	var status adminapi.Status
	out, _ := o.wantAdmin(0, "status", "--json")
	if err := json.Unmarshal([]byte(out), &status); err != nil || status.Held != 1 || status.Role != "active" || strings.Count(out, "\n") != 1 {
		t.Errorf("status: got %q (%v)", out, err)
	}
	for _, args := range [][]string{{"ls", "--json"}, {"show", "k", "--json"}} {
		var lock adminapi.Lock
		out, _ := o.wantAdmin(0, args...)
		if err := json.Unmarshal([]byte(out), &lock); err != nil || lock.Hold == nil || fmt.Sprint(lock.Token) != token || strings.Count(out, "\n") != 1 {
			t.Errorf("%s: got %q (%v)", args, out, err)
		}
	}
}

func TestProcessKeysCannotControlTerminal(t *testing.T) {
	o := newOperator(t)
	keys := []string{"\x1b[31mred", "\x9b31mred", "\u009b31mred", "a\tb\x7f", "\u202eleft"}
	events := o.events()
	for _, key := range keys {
		o.acquire(key)
		o.addWaiter(key)
		for _, args := range [][]string{{"status"}, {"ls"}, {"ls", "--json"}, {"show", key}, {"show", key, "--json"}, {"force-release", key, "--yes"}} {
			out, stderr := o.wantAdmin(0, args...)
			o.wantPlain(out+stderr, args...)
		}
	}
	poll.Until(t, "all events are printed", func() bool { return strings.Count(o.read(events), "forced") == len(keys) })
	o.wantPlain(o.read(events), "events")
}

// wantPlain checks that text has only printable characters and newlines.
func (o *adminShell) wantPlain(text string, args ...string) {
	o.t.Helper()
	if plain := wire.Printable(strings.ReplaceAll(text, "\n", "")); plain != strings.ReplaceAll(text, "\n", "") {
		o.t.Errorf("caddylock %q: got %q", args, text)
	}
}

// events starts "caddylock events", waits for its first event, and returns the name of its output
// file.
func (o *adminShell) events(args ...string) (file string) {
	o.t.Helper()
	file = "events"
	out, err := os.Create(o.Path(file))
	if err != nil {
		o.t.Fatal(err)
	}
	defer func() { _ = out.Close() }()
	cmd := o.caddylock(append([]string{"events", "--address", o.admin}, args...)...)
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGINT)
		o.wantExit(cmd, 0)
	})
	poll.Until(o.t, "events are printed", func() bool {
		o.want(0, "run", "first", "--", "true")
		return o.read(file) != ""
	})
	return file
}

// read returns the content of a file in the shell's directory, or "" if it does not exist.
func (s *shell) read(name string) string {
	text, _ := os.ReadFile(s.Path(name))
	return string(text)
}

// An open event stream could block the shutdown of the admin endpoint, which would show in Caddy's
// exit code.
func TestProcessEventsReconnectAfterRestart(t *testing.T) {
	o := newOperator(t)
	events := o.events("--kinds", "granted")
	o.server.Stop()
	o.serve()
	poll.Until(t, "events are printed again", func() bool {
		o.want(0, "run", "second", "--", "true")
		return strings.Contains(o.read(events), " second ")
	})
}

func TestProcessListExitsQuietlyOnClosedPipe(t *testing.T) {
	o := newOperator(t)
	o.acquire("k")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = read.Close()
	cmd := o.caddylock("ls", "--address", o.admin)
	var stderr strings.Builder
	cmd.Stdout, cmd.Stderr = write, &stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = write.Close()
	o.wantExit(cmd, cli.ExitSignal+int(syscall.SIGPIPE))
	if stderr.Len() > 0 {
		t.Errorf("got stderr %q, want none", stderr.String())
	}
}

func TestProcessOperatorUsageErrors(t *testing.T) {
	s := newShell(t)
	for args, want := range map[string]string{
		"status x":                       "unexpected argument \"x\"",
		"ls a b":                         "one prefix at most",
		"ls --limit 0":                   "it must be at least 1",
		"show":                           "expected a key, not 0 arguments",
		"force-release k":                "pass the holder's --token, or --yes",
		"force-release k --token x":      "invalid token",
		"force-release --holder= --yes":  "--holder is empty",
		"force-release --holder a":       "to release all locks of a",
		"events a b":                     "one prefix at most",
		"show k --config /none.json":     "finding the admin address",
		"force-release k --yes --tokn 1": "--tokn",
	} {
		if _, stderr := s.want(cli.ExitUsage, strings.Fields(args)...); !strings.Contains(stderr, want) {
			t.Errorf("caddylock %s: got %q, want %q", args, stderr, want)
		}
	}
}

// The server validates the kinds, because its release may differ from the command's.
func TestProcessServerExplainsUnknownEventKind(t *testing.T) {
	s := newShell(t)
	admin, _ := adminEndpoint(t, http.StatusBadRequest, `{"error":"unknown event kind \"lost\"; choose from granted"}`)
	_, stderr := s.want(cli.ExitUsage, "events", "--kinds", "lost", "--address", admin)
	wantParts(t, stderr, "choose from granted")
}

func TestProcessDenialsListsDeniedRequests(t *testing.T) {
	o := &adminShell{shell: newShell(t)}
	o.admin = ports.Free(t)
	o.server = o.serveWith(`"access":{"allow":{"query":["probe"]}}`)
	if out, stderr := o.wantAdmin(0, "denials"); out != "" || !strings.Contains(stderr, "nothing was denied") {
		t.Errorf("got stdout %q and stderr %q, want only a note that nothing was denied", out, stderr)
	}
	o.want(cli.ExitRefused, "acquire", "pay roll", "--try")
	out, _ := o.wantAdmin(0, "denials")
	wantParts(t, out, "KEY ", `"pay\x20roll"  acquire  `, " at 127.0.0.1:", "  no-right  1 ")
	var denial adminapi.Denial
	out, _ = o.wantAdmin(0, "denials", "--json")
	if err := json.Unmarshal([]byte(out), &denial); err != nil || denial.Text != "pay roll" || denial.Reason != "no-right" || denial.Count != 1 {
		t.Errorf("got %s (%v), want one no-right denial", out, err)
	}
	o.wantAdmin(cli.ExitUsage, "denials", "payroll")
}

func TestProcessStatusLeadsWithUnreachableNodes(t *testing.T) {
	s := newShell(t)
	var state adminapi.Status
	err := json.Unmarshal([]byte(`{"node": "a:1", "role": "active", "active": "a:1", "peers": [
		{"address": "a:1", "this": true, "role": "active", "synced": true},
		{"address": "b:1", "error": "dial tcp: connection refused"},
		{"address": "c:1"}]}`), &state)
	if err != nil {
		t.Fatal(err)
	}
	health.Judge(&state, nil, time.Now())
	admin, _ := adminEndpoint(t, http.StatusOK, string(cli.JSONLine(state)))
	out, _ := s.want(0, "status", "--address", admin)
	if want := "critical: No standby is in sync"; !strings.HasPrefix(out, want) {
		t.Errorf("got\n%swant it to start with %q", out, want)
	}
	wantParts(t, out, "\na:1 is active\n", "serving clients\n", "  unreachable\n", "b:1 is unreachable. [peer-unreachable]\n  dial tcp: connection refused\n", "c:1 is unreachable.")
}
