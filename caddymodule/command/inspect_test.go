//go:build unix

package command

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/test/clustertest"
)

// operator is a shell against a lock server whose Caddy has an admin endpoint.
type operator struct {
	*shell
	server *exec.Cmd
}

func newOperator(t *testing.T) *operator {
	t.Helper()
	o := &operator{shell: newShell(t)}
	o.admin = clustertest.FreeAddr(t)
	// Tests that wait by hand do not ping.
	o.server = o.serveWith(`"client_timeout":"1h"`)
	return o
}

func (o *operator) ask(code int, args ...string) (stdout, stderr string) {
	o.t.Helper()
	return o.want(code, append(args, "--address", o.admin)...)
}

// acquire returns the token.
func (o *operator) acquire(key string) string {
	o.t.Helper()
	token, _ := o.want(0, "acquire", key, "--lease", "1h")
	return strings.TrimSpace(token)
}

// wait has somebody wait for a held key, in a process that ends once it has it.
func (o *operator) wait(key string) {
	o.t.Helper()
	cmd := o.caddy("lock", "acquire", key)
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	o.eventually("it waits", func() bool {
		held, _ := o.want(0, "query", key)
		return strings.HasSuffix(held, "waiters=1\n")
	})
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("there is no %q in\n%s", part, text)
		}
	}
}

func TestProcessAnOperatorFindsTheHolderAndTakesTheLockAway(t *testing.T) {
	o := newOperator(t)
	token := o.acquire("deploy/prod")
	o.acquire("deploy/test")
	o.wait("deploy/prod")

	out, _ := o.ask(0, "status")
	wantParts(t, out, "this lock server is alone", "2 keys are held, 1 acquire waits", "deploy/prod  127.0.0.1:")
	if strings.Contains(out, "deploy/test") {
		t.Errorf("a key is shown as wanted that nobody waits for:\n%s", out)
	}
	out, _ = o.ask(0, "ls", "deploy/")
	wantParts(t, out, "KEY ", "deploy/prod  ", "deploy/test  ")
	out, _ = o.ask(0, "ls", "--waiting")
	if strings.Count(out, "\n") != 2 {
		t.Errorf("one key is waited for, but there are\n%s", out)
	}
	out, _ = o.ask(0, "show", "deploy/prod")
	wantParts(t, out, "key       deploy/prod\n", "token     "+token+"\n", "waiters   1\n", " at 127.0.0.1:", "never")

	_, says := o.ask(exitUsage, "force-release", "deploy/prod")
	wantParts(t, says, "--token", "--yes")
	o.ask(exitRefused, "force-release", "deploy/prod", "--token", "5")
	out, _ = o.ask(0, "force-release", "deploy/prod", "--token", token)
	wantParts(t, out, "deploy/prod was taken from ", "; 1 acquire waits, and the first whose client is connected is next")
	o.want(exitNotHeld, "release", "deploy/prod", token)
	o.ask(0, "force-release", "deploy/test", "--yes")
	o.ask(exitNotHeld, "force-release", "deploy/test", "--yes")
	o.ask(exitNotHeld, "show", "deploy/test")
	if out, says = o.ask(0, "ls", "deploy/test"); out != "" || says != "" {
		t.Errorf("there is nothing to list, but it prints %q and says %q", out, says)
	}
}

func TestProcessAnOperatorTakesAllLocksOfOneClientAway(t *testing.T) {
	o := newOperator(t)
	const carefree, careful = "carefree-client-0001", "careful-client-00001"
	for _, holder := range []struct{ id, keys string }{{carefree, "a/1 a/2 b/1"}, {careful, "a/3"}} {
		conn, err := net.Dial("tcp", o.addr)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		answers := bufio.NewReader(conn)
		fmt.Fprintf(conn, "H %s 1\n", holder.id)
		for _, key := range strings.Fields(holder.keys) {
			fmt.Fprintf(conn, "A 3600 try %s\n", key)
		}
		for range len(strings.Fields(holder.keys)) + 1 {
			if _, err := answers.ReadString('\n'); err != nil {
				t.Fatal(err)
			}
		}
	}
	out, _ := o.ask(0, "ls", "--holder", carefree, "--json")
	if strings.Count(out, "\n") != 3 || strings.Contains(out, careful) {
		t.Errorf("three keys are held by one client, but there are\n%s", out)
	}
	out, says := o.ask(0, "ls", "a/", "--holder", "127.0.0.1", "--limit", "2")
	if strings.Count(out, "\n") != 3 {
		t.Errorf("two of three keys were asked for, but there are\n%s", out)
	}
	wantParts(t, says, "there are more keys")

	_, says = o.ask(exitUsage, "force-release", "a/", "--holder", carefree)
	wantParts(t, says, "--yes")
	out, _ = o.ask(0, "force-release", "a/", "--holder", carefree, "--yes")
	wantParts(t, out, "2 locks were taken from "+carefree)
	o.ask(exitNotHeld, "force-release", "a/", "--holder", carefree, "--yes")
	out, _ = o.ask(0, "force-release", "--holder", carefree, "--yes")
	wantParts(t, out, "1 lock was taken from "+carefree)
	out, _ = o.ask(0, "ls")
	wantParts(t, out, "a/3 ")
	if strings.Contains(out, "b/1") {
		t.Errorf("a lock is left:\n%s", out)
	}
}

func TestProcessWhatOneCommandPrintsAnotherTakes(t *testing.T) {
	o := newOperator(t)
	const key, printed = `deploy/"prod" and`, `"deploy/\"prod\"\x20and"`
	token := o.acquire(key)
	out, _ := o.ask(0, "ls")
	wantParts(t, out, printed)
	for _, args := range [][]string{{"ls", printed}, {"show", printed}} {
		out, _ := o.ask(0, args...)
		wantParts(t, out, printed)
	}
	out, _ = o.want(0, "query", printed)
	wantParts(t, out, printed+" held token="+token)
	o.want(0, "keep", printed, token)
	o.want(0, "release", printed, token)
	o.acquire(printed)
	o.ask(0, "force-release", key, "--yes")
	if out, _ := o.want(0, "run", printed, "--", "sh", "-c", `echo "$LOCK_KEY"`); out != key+"\n" {
		t.Errorf("the command runs under the lock %q", out)
	}
	_, says := o.ask(exitNotHeld, "show", "dep…and")
	wantParts(t, says, "caddy lock ls | cat")
}

// As the completion of a shell asks.
func TestProcessKeysAreCompleted(t *testing.T) {
	o := newOperator(t)
	o.acquire("deploy/prod")
	o.acquire("deploy/with spaces")
	o.acquire("other")
	out, _, _ := o.finish(o.caddy("__complete", "lock", "show", "--address", o.admin, "dep"))
	if !strings.HasPrefix(out, "deploy/prod\n:4\n") {
		t.Errorf("of a key it prints %q", out)
	}
	for typed, want := range map[string]string{"run|": ":4\n", "run|k|--|./": ":0\n", "handoff|": ":4\n"} {
		out, _, _ := o.finish(o.caddy(append([]string{"__complete", "lock"}, strings.Split(typed, "|")...)...))
		if out != want {
			t.Errorf("after %s it prints %q", typed, out)
		}
	}
}

func TestAnAdminAddressIsCompleted(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"": "", "a:1": "a:1", "a": "a:2019", ":1": "localhost:1", "2020": "localhost:2020", "http://a:1/": "a:1",
		"unix//run/a.sock": "unix//run/a.sock", "/run/a.sock": "unix//run/a.sock", "[::1]:1": "[::1]:1",
	} {
		if got := adminAddress(text); got != want {
			t.Errorf("%q is %q, not %q", text, got, want)
		}
	}
}

func TestProcessOfALongQueueTheBeginningIsShown(t *testing.T) {
	o := newOperator(t)
	o.acquire("k")
	crowd, err := net.Dial("tcp", o.addr)
	if err != nil {
		t.Fatal(err)
	}
	defer crowd.Close()
	if _, err := io.WriteString(crowd, strings.Repeat("A 60 0 k\n", 1005)); err != nil {
		t.Fatal(err)
	}
	o.eventually("all wait", func() bool {
		held, _ := o.want(0, "query", "k")
		return strings.HasSuffix(held, "waiters=1005\n")
	})
	out, _ := o.ask(0, "show", "k")
	wantParts(t, out, "waiters   1005\n", "\n1000  ", "\nand 5 more\n")
}

func TestProcessInspectingSpeaksJSON(t *testing.T) {
	o := newOperator(t)
	token := o.acquire("k")
	var status api.Status
	out, _ := o.ask(0, "status", "--json")
	if err := json.Unmarshal([]byte(out), &status); err != nil || status.Held != 1 || status.Role != "active" || strings.Count(out, "\n") != 1 {
		t.Errorf("status prints %q (%v)", out, err)
	}
	for _, args := range [][]string{{"ls", "--json"}, {"show", "k", "--json"}} {
		var lock api.Lock
		out, _ := o.ask(0, args...)
		if err := json.Unmarshal([]byte(out), &lock); err != nil || lock.Hold == nil || fmt.Sprint(lock.Token) != token || strings.Count(out, "\n") != 1 {
			t.Errorf("%s prints %q (%v)", args, out, err)
		}
	}
}

func TestProcessNoKeySteersTheTerminal(t *testing.T) {
	o := newOperator(t)
	keys := []string{"\x1b[31mred", "\x9b31mred", "\u009b31mred", "a\tb\x7f", "\u202eleft"}
	events := o.events()
	for _, key := range keys {
		o.acquire(key)
		o.wait(key)
		for _, args := range [][]string{{"status"}, {"ls"}, {"ls", "--json"}, {"show", key}, {"show", key, "--json"}, {"force-release", key, "--yes"}} {
			out, says := o.ask(0, args...)
			o.wantPlain(out+says, args...)
		}
	}
	o.eventually("all events are printed", func() bool { return strings.Count(o.read(events), "forced") == len(keys) })
	o.wantPlain(o.read(events), "events")
}

// wantPlain checks that there is nothing but text and ends of lines.
func (o *operator) wantPlain(text string, args ...string) {
	o.t.Helper()
	if plain := printable(strings.ReplaceAll(text, "\n", "")); plain != strings.ReplaceAll(text, "\n", "") {
		o.t.Errorf("caddy lock %q prints %q", args, text)
	}
}

// events starts "caddy lock events", whose output goes to the file it returns, and waits
// until it tells what happens.
func (o *operator) events(args ...string) (file string) {
	o.t.Helper()
	file = "events"
	out, err := os.Create(filepath.Join(o.dir, file))
	if err != nil {
		o.t.Fatal(err)
	}
	defer func() { _ = out.Close() }()
	cmd := o.caddy(append([]string{"lock", "events", "--address", o.admin}, args...)...)
	cmd.Stdout, cmd.Stderr = out, os.Stderr
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() {
		_ = cmd.Process.Signal(syscall.SIGINT)
		o.wantEnd(cmd, 0)
	})
	o.eventually("events are told", func() bool {
		o.want(0, "run", "first", "--", "true")
		return o.read(file) != ""
	})
	return file
}

// read returns what is in a file of the shell's folder; "" if there is none.
func (s *shell) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(s.dir, name))
	return string(text)
}

// Whoever reads events keeps Caddy's admin endpoint from ending, which Caddy says in its
// exit code.
func TestProcessEventsEndWithTheServerAndGoOnWithTheNext(t *testing.T) {
	o := newOperator(t)
	events := o.events("--kinds", "granted")
	_ = o.server.Process.Signal(syscall.SIGTERM)
	o.wantEnd(o.server, 0)
	o.serve()
	o.eventually("events are told again", func() bool {
		o.want(0, "run", "second", "--", "true")
		return strings.Contains(o.read(events), " second ")
	})
}

// It would come again in every stream, and nothing that happens after it would be told.
func TestAnEventThatIsTooLongEndsTheEvents(t *testing.T) {
	t.Parallel()
	e := &events{sys: processSystem(), admin: &admin{address: "there"}}
	stream := "data: " + strings.Repeat("x", maxEventLine) + "\n"
	if err := e.copy(t.Context(), io.NopCloser(strings.NewReader(stream))); err == nil || !strings.Contains(err.Error(), "too long") {
		t.Errorf("it ends with %v", err)
	}
}

func TestProcessAListThatNobodyReadsOnEndsQuietly(t *testing.T) {
	o := newOperator(t)
	o.acquire("k")
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = read.Close()
	cmd := o.caddy("lock", "ls", "--address", o.admin)
	var says strings.Builder
	cmd.Stdout, cmd.Stderr = write, &says
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = write.Close()
	o.wantEnd(cmd, exitSignal+int(syscall.SIGPIPE))
	if says.Len() > 0 {
		t.Errorf("it says %q", says.String())
	}
}

func TestProcessInspectingIsAWrongCommandLine(t *testing.T) {
	s := newShell(t)
	for args, want := range map[string]string{
		"status x":                       "status takes no argument",
		"ls a b":                         "one prefix at most",
		"ls --limit 0":                   "it must be at least 1",
		"show":                           "expected a key, not 0 arguments",
		"force-release k":                "name the holder's token with --token, or write --yes",
		"force-release k --token x":      "is no token",
		"force-release --holder= --yes":  "--holder is empty",
		"force-release --holder a":       "to take all locks of a away",
		"events a b":                     "one prefix at most",
		"show k --config /none.json":     "finding the admin address",
		"force-release k --yes --tokn 1": "--tokn",
	} {
		if _, says := s.want(exitUsage, strings.Fields(args)...); !strings.Contains(says, want) {
			t.Errorf("caddy lock %s says %q", args, says)
		}
	}
}

// The server knows best which words there are.
func TestProcessAWrongWordIsExplainedByTheServer(t *testing.T) {
	s := newShell(t)
	admin, _ := adminEndpoint(t, http.StatusBadRequest, `{"error":"kinds has \"lost\"; write some of granted"}`)
	if _, says := s.want(exitUsage, "events", "--kinds", "lost", "--address", admin); !strings.Contains(says, "write some of granted") {
		t.Errorf("it says %q", says)
	}
}

// A status that is never painted anew looks like one that is well.
func TestACaddyThatHangsIsUnavailable(t *testing.T) {
	t.Parallel()
	for name, says := range map[string]string{"before its answer": "", "within it": "HTTP/1.1 200 OK\r\nContent-Length: 9\r\n\r\n{"} {
		a := &admin{address: answering(t, says), patience: 50 * time.Millisecond}
		if err := a.get(t.Context(), "/lock/status", nil, new(api.Status)); codeOf(err) != exitUnavailable || !strings.Contains(err.Error(), "no answer within 50ms") {
			t.Errorf("a caddy that hangs %s ends with %v", name, err)
		}
	}
}

func TestProcessAnOperatorSeesWhatClientsWereDenied(t *testing.T) {
	o := &operator{shell: newShell(t)}
	o.admin = clustertest.FreeAddr(t)
	o.server = o.serveWith(`"access":{"allow":{"query":["nobodys"]}}`)
	if out, says := o.ask(0, "denials"); out != "" || !strings.Contains(says, "nothing was denied") {
		t.Errorf("before anything was denied it prints %q and says %q", out, says)
	}
	o.want(exitRefused, "acquire", "pay roll", "--try")
	out, _ := o.ask(0, "denials")
	wantParts(t, out, "KEY ", `"pay\x20roll"  acquire  `, " at 127.0.0.1:", "  no-right  1 ")
	var denial api.Denial
	out, _ = o.ask(0, "denials", "--json")
	if err := json.Unmarshal([]byte(out), &denial); err != nil || denial.Text != "pay roll" || denial.Reason != "no-right" || denial.Count != 1 {
		t.Errorf("in JSON it is %s (%v)", out, err)
	}
	o.ask(exitUsage, "denials", "payroll")
}
