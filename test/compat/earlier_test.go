package compat

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// earlier is the commit whose program nodes and clients of today work together with.
const earlier = "034df0c"

const module = "../.."

// build is the program of the earlier commit, which is built once.
var build struct {
	once   sync.Once
	dir    string
	binary string
	err    error
}

// errNoHistory: the clone is shallow, or there is none.
var errNoHistory = errors.New("NOT CHECKED: the history of this clone lacks commit " + earlier + ", so its program cannot be built; fetch all of it")

// earlierProgram returns the program of the earlier commit: a caddy, as this test binary is
// one, which also calls servers. Without the commit the test is skipped.
func earlierProgram(t *testing.T) string {
	t.Helper()
	build.once.Do(func() { build.binary, build.err = buildEarlier() })
	if errors.Is(build.err, errNoHistory) {
		t.Skip(build.err)
	}
	if build.err != nil {
		t.Fatal(build.err)
	}
	return build.binary
}

func buildEarlier() (binary string, err error) {
	if exec.Command("git", "cat-file", "-e", earlier+"^{commit}").Run() != nil {
		return "", errNoHistory
	}
	if build.dir, err = os.MkdirTemp("", "earlier"); err != nil {
		return "", err
	}
	archive := exec.Command("git", "archive", earlier)
	archive.Dir = module
	source, err := archive.Output()
	if err != nil {
		return "", err
	}
	unpack := exec.Command("tar", "-x", "-C", build.dir)
	unpack.Stdin = bytes.NewReader(source)
	if out, err := unpack.CombinedOutput(); err != nil {
		return "", errors.New(string(out))
	}
	callers, err := os.ReadFile("testdata/callers_test.go")
	if err == nil {
		err = os.WriteFile(filepath.Join(build.dir, "caddymodule/clustertest/compat_test.go"), callers, 0o600)
	}
	if err != nil {
		return "", err
	}
	binary = filepath.Join(build.dir, "caddy.test")
	compile := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary, "./caddymodule/clustertest")
	compile.Dir = build.dir
	if out, err := compile.CombinedOutput(); err != nil {
		return "", errors.New("building the program of " + earlier + ": " + string(out))
	}
	return binary, nil
}

// callers are clients of the earlier commit, which call servers and check what they are told.
type callers struct {
	t       *testing.T
	cmd     *exec.Cmd
	ask     *os.File
	answers *bufio.Reader
	said    *bytes.Buffer
}

// callAsEarlier starts them, and waits until they are served.
func callAsEarlier(t *testing.T, addrs []string) *callers {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*clustertest.Patience)
	t.Cleanup(cancel)
	c := &callers{t: t, said: new(bytes.Buffer)}
	c.cmd = exec.CommandContext(ctx, earlierProgram(t), "-test.run=^TestCompatCallers$", "-test.timeout=10m")
	c.cmd.Env = append(os.Environ(), "COMPAT_SERVERS="+strings.Join(addrs, " "))
	c.cmd.Stderr = c.said
	in, ask, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = ask.Close() })
	c.ask, c.cmd.Stdin = ask, in
	answers, err := c.cmd.StdoutPipe()
	if err == nil {
		err = c.cmd.Start()
	}
	_ = in.Close()
	if err != nil {
		t.Fatal(err)
	}
	c.answers = bufio.NewReader(answers)
	c.awaitGranted()
	return c
}

func (c *callers) awaitGranted() {
	c.t.Helper()
	line, err := c.answers.ReadString('\n')
	if err != nil || line != "granted\n" {
		rest := new(strings.Builder)
		_, _ = c.answers.WriteTo(rest)
		c.t.Fatalf("clients of %s are not served (%v): %s%s%s", earlier, err, line, rest, c.said)
	}
}

// AwaitGrants waits until every client was granted keys from now on.
func (c *callers) AwaitGrants() {
	c.t.Helper()
	if _, err := c.ask.WriteString("\n"); err != nil {
		c.t.Fatal(err)
	}
	c.awaitGranted()
}

// wantFlawless ends them, and wants none of them to have noticed anything.
func (c *callers) wantFlawless() {
	c.t.Helper()
	_ = c.ask.Close()
	rest := new(strings.Builder)
	_, _ = c.answers.WriteTo(rest)
	if err := c.cmd.Wait(); err != nil {
		c.t.Errorf("clients of %s: %v\n%s%s", earlier, err, rest, c.said)
	}
}
