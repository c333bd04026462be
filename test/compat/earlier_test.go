package compat

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// earlier is the commit that current nodes and clients must interoperate with.
const earlier = "034df0c"

// earlierClustertest is the directory of package clustertest at that commit.
const earlierClustertest = "./caddymodule/clustertest"

const repository = "../.."

// build caches the program of the earlier commit.
var build struct {
	once   sync.Once
	dir    string
	binary string
	err    error
}

// errNoHistory means that the source tree is a shallow clone or no clone at all.
var errNoHistory = errors.New("NOT CHECKED: the history of this clone lacks commit " + earlier + ", so its program cannot be built; fetch all of it")

// earlierProgram returns the clustertest test binary of the earlier commit, which can run as caddy
// or as a set of clients. It skips the test if the commit is not available.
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
	archive.Dir = repository
	source, err := archive.Output()
	if err != nil {
		return "", err
	}
	unpack := exec.Command("tar", "-x", "-C", build.dir)
	unpack.Stdin = bytes.NewReader(source)
	if out, err := unpack.CombinedOutput(); err != nil {
		return "", errors.New(string(out))
	}
	test, err := os.ReadFile("testdata/callers_test.go")
	if err == nil {
		err = os.WriteFile(filepath.Join(build.dir, earlierClustertest, "compat_test.go"), test, 0o600)
	}
	if err != nil {
		return "", err
	}
	binary = filepath.Join(build.dir, "caddy.test")
	compile := exec.Command("go", "test", "-c", "-vet=off", "-ldflags=-s -w", "-o", binary, earlierClustertest)
	compile.Dir = build.dir
	if out, err := compile.CombinedOutput(); err != nil {
		return "", errors.New("building the program of " + earlier + ": " + string(out))
	}
	return binary, nil
}

// earlierCallers is a process that runs the clustertest.Callers of the earlier commit; see
// testdata/callers_test.go.
type earlierCallers struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Reader
	stderr *bytes.Buffer
}

// startEarlierCallers starts the process and waits until its clients are served.
func startEarlierCallers(t *testing.T, addrs []string) *earlierCallers {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*clustertest.Timeout)
	t.Cleanup(cancel)
	c := &earlierCallers{t: t, stderr: new(bytes.Buffer)}
	c.cmd = exec.CommandContext(ctx, earlierProgram(t), "-test.run=^TestCompatCallers$", "-test.timeout=10m")
	c.cmd.Env = append(os.Environ(), "COMPAT_SERVERS="+strings.Join(addrs, " "))
	c.cmd.Stderr = c.stderr
	var err error
	if c.stdin, err = c.cmd.StdinPipe(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.stdin.Close() })
	stdout, err := c.cmd.StdoutPipe()
	if err == nil {
		err = c.cmd.Start()
	}
	if err != nil {
		t.Fatal(err)
	}
	c.stdout = bufio.NewReader(stdout)
	c.awaitGranted()
	return c
}

func (c *earlierCallers) awaitGranted() {
	c.t.Helper()
	line, err := c.stdout.ReadString('\n')
	if err != nil || line != "granted\n" {
		rest, _ := io.ReadAll(c.stdout)
		c.t.Fatalf("clients of %s are not served (%v): %s%s%s", earlier, err, line, rest, c.stderr)
	}
}

// AwaitGrants waits until every client has received more grants.
func (c *earlierCallers) AwaitGrants() {
	c.t.Helper()
	if _, err := io.WriteString(c.stdin, "\n"); err != nil {
		c.t.Fatal(err)
	}
	c.awaitGranted()
}

// wantFlawless stops the clients and checks that they saw no anomaly.
func (c *earlierCallers) wantFlawless() {
	c.t.Helper()
	_ = c.stdin.Close()
	rest, _ := io.ReadAll(c.stdout)
	if err := c.cmd.Wait(); err != nil {
		c.t.Errorf("clients of %s: %v\n%s%s", earlier, err, rest, c.stderr)
	}
}
