//go:build unix

package processtest

import (
	"bytes"
	"encoding/json"
	"math"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/poll"
)

func TestProcessRunPassesLockAndReleasesIt(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, _ := s.want(0, "run", "jobs/a", "--", "sh", "-c", `echo "$LOCK_KEY $LOCK_TOKEN"`)
	key, token, _ := strings.Cut(strings.TrimSpace(out), " ")
	if number, err := strconv.ParseUint(token, 10, 64); key != "jobs/a" || err != nil || number == 0 {
		t.Errorf("the command saw %q", out)
	}
	if !s.isFree("jobs/a") {
		t.Error("the lock is held after its command has ended")
	}
}

// The lease may expire while the wrapper is stopped, and another client may get the key.
func TestProcessStoppedRunDoesNotStartWithExpiredGrant(t *testing.T) {
	s := newShell(t)
	s.serve()
	first, _ := s.want(0, "acquire", "k", "--lease", "10m")
	run := s.caddylock("run", "k", "--lease", "6s", "--", "sh", "-c", `echo "$LOCK_TOKEN"`)
	var out bytes.Buffer
	run.Stdout = &out
	if err := run.Start(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the client is queued", func() bool {
		output, _ := s.want(0, "query", "k")
		return strings.Contains(output, "waiters=1")
	})
	_ = run.Process.Signal(syscall.SIGSTOP)
	s.want(0, "release", "k", strings.TrimSpace(first))
	poll.Until(t, "its lease has ended", func() bool { return s.isFree("k") })
	next, _ := s.want(0, "acquire", "k", "--lease", "2s")
	_ = run.Process.Signal(syscall.SIGCONT)
	s.wantExit(run, 0)
	if got := out.String(); len(got) != len(next) || got <= next {
		t.Errorf("the command ran with token %q, and the next holder had %q", got, next)
	}
}

func TestProcessRunReturnsCommandExitCode(t *testing.T) {
	s := newShell(t)
	s.serve()
	for script, code := range map[string]int{"exit 0": 0, "exit 7": 7, "kill -TERM $$": 128 + 15, "kill -KILL $$": 128 + 9} {
		if _, stderr := s.want(code, "run", "k", "--", "sh", "-c", script); stderr != "" {
			t.Errorf("%s: got stderr %q, want none", script, stderr)
		}
		if !s.isFree("k") {
			t.Errorf("%s: the lock is still held", script)
		}
	}
}

func TestProcessRunChecksCommandBeforeAcquiring(t *testing.T) {
	s := newShell(t) // No server is started.
	plain := s.Path("plain")
	if err := os.WriteFile(plain, []byte("text"), 0o600); err != nil {
		t.Fatal(err)
	}
	s.want(127, "run", "k", "--", "there-is-no-such-command")
	s.want(127, "run", "k", "--", "./there-is-no-such-file")
	s.want(126, "run", "k", "--", plain)
}

func TestProcessUsageErrors(t *testing.T) {
	s := newShell(t)
	for _, c := range []struct{ args, message string }{
		{"run k", "expected a key, then --"},
		{"run k true", "expected a key, then --"},
		{"run k --wat -- true", "unknown flag --wat; did you mean --wait"},
		{"run k --purple -- true", "unknown flag --purple\n"},
		{"run k --timeout 10s -- true", "unknown flag --timeout; did you mean --wait (how long to wait for the lock), or --at-most"},
		{"run k -w 10s -- true", "unknown flag -w; did you mean --wait"},
		{"run k -n -- true", "unknown flag -n; did you mean --try"},
		{"run k -wait 1s -- true", "unknown flag -wait; did you mean --wait"},
		{"run k ls -la", "unknown flag -l; put -- before the command to run"},
		{"query k --timeout 1s", "did you mean --unavailable-after (how long to look for a server)?"},
		{"ping --address a:1", "did you mean --addr"},
		{"status --addr a:1", "did you mean --address (address of Caddy's admin endpoint"},
		{"status --address https://", "write the URL of a status page"},
		{"run k --wait 10 -- true", "--wait is \"10\": it needs a unit: write 10s"},
		{"run k --try=maybe -- true", "expected true or false"},
		{"ls --limit few", "--limit is \"few\": expected a whole number"},
		{"release k 1 2", "not 3 arguments"},
		{"force-release k --yes --token=", "invalid token"},
		{"unlock k", "did you mean release?"},
		{"list", "did you mean ls?"},
		{"stats", "did you mean status?"},
		{"run k --wait 0 -- true", "--try"},
		{"run k --wait 1s --try -- true", "contradict"},
		{"run k --lease -1s -- true", "negative"},
		{"run k --lease 0 -- true", "at least"},
		{"run k --cert x -- true", "key"},
		{"run k --addr a:b -- true", "port"},
		{"acquire", "expected a key"},
		{"release k", "expected a key and a token"},
		{"keep k", "show KEY' prints the token"},
		{"release k x1", "invalid token"},
		{"bench --workload fast", "NxM"},
		{"wat", "unknown command"},
	} {
		stdout, stderr := s.want(64, strings.Fields(c.args)...)
		if !strings.Contains(stderr, c.message) || stdout != "" {
			t.Errorf("caddylock %s: got stderr %q and stdout %q, want stderr with %q", c.args, stderr, stdout, c.message)
		}
	}
}

func TestProcessWithoutAServerIsUnavailable(t *testing.T) {
	s := newShell(t)
	var commands sync.WaitGroup
	for _, args := range []string{"run k --unavailable-after 0 -- true", "acquire k --unavailable-after 0",
		"keep k 5 --unavailable-after 0", "query k --unavailable-after 0", "bench --workload 1x1"} {
		commands.Go(func() {
			s.subtest(args, func(s *shell) { s.want(69, strings.Fields(args)...) })
		})
	}
	commands.Wait()
}

func TestProcessAcquireKeepRelease(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, _ := s.want(0, "acquire", "k", "--lease", "10m")
	token := strings.TrimSuffix(out, "\n")
	if held, _ := s.want(0, "query", "k", "other"); !strings.HasPrefix(held, "k held token="+token+" ") || !strings.HasSuffix(held, "other free\n") {
		t.Errorf("query: got %q of token %s", held, token)
	}
	s.want(75, "acquire", "k", "--try")
	s.want(75, "acquire", "k", "--wait", "1ms")
	s.want(75, "run", "k", "--try", "--", "true")
	s.want(77, "acquire", "other", "--lease", "100000h")
	s.want(0, "keep", "k", token, "--lease", "1m")
	fromStdin := s.caddylock("release", "k", "-")
	fromStdin.Stdin = strings.NewReader(out)
	if _, stderr, code := s.finish(fromStdin); code != 0 {
		t.Errorf("release exits with %d: %s", code, stderr)
	}
	s.want(79, "release", "k", token)
	s.want(79, "keep", "k", token)
}

func TestProcessAcquirePrintsJSON(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, _ := s.want(0, "acquire", "k", "--json", "--lease", "90s")
	var got struct {
		Key, Token string
		Lease      float64
		LeaseMS    int64 `json:"lease_ms"`
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || got.Key != "k" || got.Lease != 90 || got.LeaseMS != 90_000 || got.Token == "" {
		t.Errorf("acquire: got %q (%v)", out, err)
	}
	var held struct {
		Token     string
		LeaseLeft float64 `json:"lease_left"`
		LeftMS    int64   `json:"left_ms"`
	}
	out, _ = s.want(0, "query", "--json", "k")
	if err := json.Unmarshal([]byte(out), &held); err != nil || held.Token != got.Token || held.LeftMS == 0 || math.Round(held.LeaseLeft*1000) != float64(held.LeftMS) {
		t.Errorf("query: got %q (%v)", out, err)
	}
}

func TestProcessAcquireReleasesIfOutputFails(t *testing.T) {
	s := newShell(t)
	s.serve()
	read, write, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	_ = read.Close()
	cmd := s.caddylock("acquire", "k")
	cmd.Stdout = write
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = write.Close()
	s.wantExit(cmd, 70)
	if !s.isFree("k") {
		t.Error("the lock is held although its token was not printed")
	}
}

func TestProcessSignalsReachTheCommand(t *testing.T) {
	s := newShell(t)
	s.serve()
	cmd := s.startRun("k", nil, `trap 'echo usr1' USR1; trap 'echo abrt' ABRT; trap 'echo term; exit 3' TERM; echo begun; while :; do sleep 0.05; done`)
	_ = cmd.Process.Signal(syscall.SIGUSR1)
	poll.Until(t, "USR1 is passed on", func() bool { return s.printed("k", "usr1") })
	_ = cmd.Process.Signal(syscall.SIGABRT)
	poll.Until(t, "ABRT is passed on", func() bool { return s.printed("k", "abrt") })
	_ = cmd.Process.Signal(syscall.SIGTERM)
	s.wantExit(cmd, 3)
	if !s.isFree("k") {
		t.Error("the lock is still held")
	}
}

func TestProcessSignalCancelsWaiter(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, _ := s.want(0, "acquire", "k", "--lease", "10m")
	waiter := s.caddylock("run", "k", "--", "true")
	if err := waiter.Start(); err != nil {
		t.Fatal(err)
	}
	waits := func(n string) func() bool {
		return func() bool {
			held, _ := s.want(0, "query", "k")
			return strings.Contains(held, "waiters="+n+"\n")
		}
	}
	poll.Until(t, "the client is queued", waits("1"))
	_ = waiter.Process.Signal(syscall.SIGTERM)
	s.wantExit(waiter, 128+15)
	if !waits("0")() {
		t.Error("the waiter is still queued")
	}
	s.want(0, "release", "k", strings.TrimSpace(out))
}

func TestProcessLostLockTerminatesCommand(t *testing.T) {
	s := newShell(t)
	s.serve()
	polite := s.startRun("polite", []string{"--lease", "9s"}, `echo begun; echo "$LOCK_TOKEN" >polite; exec sleep 1000`)
	stubborn := s.startRun("stubborn", []string{"--lease", "9s", "--grace", "100ms"},
		`trap '' TERM; echo begun; echo "$LOCK_TOKEN" >stubborn; while :; do sleep 0.05; done`)
	for _, key := range []string{"polite", "stubborn"} {
		var token string
		poll.Until(t, "the token is known", func() bool {
			text, _ := os.ReadFile(s.Path(key))
			token = strings.TrimSpace(string(text))
			return token != ""
		})
		s.want(0, "release", key, token)
	}
	s.wantExit(polite, 79)
	s.wantExit(stubborn, 79)
	for _, key := range []string{"polite", "stubborn"} {
		if !s.printed(key, "not held") && !s.printed(key, "lost") {
			t.Errorf("%s: the wrapper does not say why", key)
		}
	}
}

func TestProcessServerCrashLosesLock(t *testing.T) {
	s := newShell(t)
	server := s.serve()
	cmd := s.startRun("k", []string{"--lease", "6s"}, `echo begun; exec sleep 1000`)
	server.Kill()
	s.wantExit(cmd, 79)
}

func TestProcessReleaseWaitsForLeftovers(t *testing.T) {
	s := newShell(t)
	s.serve()
	if err := syscall.Mkfifo(s.Path("wait"), 0o600); err != nil {
		t.Fatal(err)
	}
	first := s.startRun("k", []string{"--grace", "100ms"},
		`(trap '' TERM; while :; do sleep 0.05; done) >/dev/null 2>&1 & echo $! >left; echo begun; read line <wait`)
	next := s.caddylock("run", "k", "--", "sh", "-c", `kill -0 $(cat left) && exit 9; exit 0`)
	if err := next.Start(); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the next one waits", func() bool {
		held, _ := s.want(0, "query", "k")
		return strings.Contains(held, "waiters=1\n")
	})
	if err := os.WriteFile(s.Path("wait"), []byte("go\n"), 0); err != nil {
		t.Fatal(err)
	}
	s.wantExit(first, 70)
	s.wantExit(next, 0)
	if !s.isFree("k") {
		t.Error("the lock is still held")
	}
}

// JSON strings cannot hold invalid UTF-8, but two such keys must stay distinguishable.
func TestProcessBinaryKeySurvivesJSON(t *testing.T) {
	s := newShell(t)
	s.serve()
	for _, args := range [][]string{{"acquire", "\xff/k", "--json"}, {"query", "\xff/k", "--json"}} {
		out, _ := s.want(0, args...)
		var got adminapi.Key
		if err := json.Unmarshal([]byte(out), &got); err != nil || got.Raw() != "\xff/k" {
			t.Errorf("caddylock %q: got %q (%v)", args, out, err)
		}
	}
}

func TestProcessBenchMeasuresAndPrints(t *testing.T) {
	s := newShell(t)
	s.serve()
	out, _ := s.want(0, "bench", "--workload", "2x4,contended3", "--duration", "1s")
	if lines := strings.Split(strings.TrimSpace(out), "\n"); len(lines) != 3 || !strings.Contains(out, "p99.9") {
		t.Errorf("bench: got %q", out)
	}
	out, _ = s.want(0, "bench", "--workload", "1x1", "--duration", "1s", "--json")
	var got struct {
		Workload  string
		Pairs     int64
		Elapsed   float64
		ElapsedNS int64 `json:"elapsed_ns"`
	}
	if err := json.Unmarshal([]byte(out), &got); err != nil || got.Workload != "1x1" || got.Pairs == 0 || got.Elapsed < 1 || got.ElapsedNS < 1e9 {
		t.Errorf("bench: got %q (%v)", out, err)
	}
}

func TestProcessHelpHasExamplesAndExitCodes(t *testing.T) {
	s := newShell(t)
	for _, name := range []string{"run", "acquire", "release", "keep", "query", "bench",
		"status", "ls", "show", "force-release", "events", "handoff", "recover"} {
		out, _ := s.want(0, name, "--help")
		if !strings.Contains(out, "caddylock "+name) || !strings.Contains(out, "Exit codes") || !strings.Contains(out, "Examples") {
			t.Errorf("caddylock %s --help: got %q", name, out)
		}
	}
}

// The help of --tls refers to "the next four flags".
func TestProcessHelpKeepsTLSFlagsInOrder(t *testing.T) {
	s := newShell(t)
	out, _ := s.want(0, "query", "--help")
	for _, flag := range []string{"--tls ", "--ca ", "--cert ", "--key ", "--server-name "} {
		_, after, found := strings.Cut(out, "\n      "+flag)
		if !found {
			t.Fatalf("%s is not where it belongs; the rest of the help is %q", flag, out)
		}
		out = "\n" + strings.SplitN(after, "\n", 2)[1]
	}
}

func TestProcessVerboseLogsEachStep(t *testing.T) {
	s := newShell(t)
	s.serve()
	_, stderr := s.want(0, "run", "k", "-v", "--", "true")
	// The client connects in the background, so these two come in either order.
	before, _, _ := strings.Cut(stderr, "lock acquired")
	wantParts(t, before, "acquiring the lock")
	wantParts(t, before, "connected to a lock server")
	for _, part := range []string{"lock acquired", "command started", "command ended", "lock released"} {
		var found bool
		if _, stderr, found = strings.Cut(stderr, part); !found {
			t.Errorf("log line %q is missing or out of order", part)
		}
	}
	if strings.Contains(stderr, "lost") {
		t.Errorf("a successful run logged a loss: %q", stderr)
	}
}
