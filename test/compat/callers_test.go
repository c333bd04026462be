package compat

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/clustertest"
)

// earlierCallers is a process that runs the clustertest.Callers of an earlier release; see
// testdata/callers_test.go.
type earlierCallers struct {
	t      *testing.T
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Reader
	stderr *bytes.Buffer
}

// startEarlierCallers starts the process and waits until its clients are served.
func startEarlierCallers(t *testing.T, program string, addrs []string) *earlierCallers {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 10*clustertest.Timeout)
	t.Cleanup(cancel)
	c := &earlierCallers{t: t, stderr: new(bytes.Buffer)}
	c.cmd = exec.CommandContext(ctx, program, "-test.run=^TestCompatCallers$", "-test.timeout=10m")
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
		c.t.Fatalf("the earlier clients are not served (%v): %s%s%s", err, line, rest, c.stderr)
	}
}

// awaitGrants waits until every client has received more grants. It calls meanwhile while it waits.
func (c *earlierCallers) awaitGrants(meanwhile func()) {
	c.t.Helper()
	if _, err := io.WriteString(c.stdin, "\n"); err != nil {
		c.t.Fatal(err)
	}
	meanwhile()
	c.awaitGranted()
}

// wantFlawless stops the clients and checks that they saw no anomaly.
func (c *earlierCallers) wantFlawless() {
	c.t.Helper()
	_ = c.stdin.Close()
	rest, _ := io.ReadAll(c.stdout)
	if err := c.cmd.Wait(); err != nil {
		c.t.Errorf("the earlier clients: %v\n%s%s", err, rest, c.stderr)
	}
}

// mixedCallers runs clients of the current and of an earlier release.
type mixedCallers struct {
	t       *testing.T
	current *clustertest.Callers
	earlier *earlierCallers
}

func startMixedCallers(t *testing.T, program string, addrs ...string) mixedCallers {
	t.Helper()
	return mixedCallers{t, clustertest.Call(t, addrs...), startEarlierCallers(t, program, addrs)}
}

func (m mixedCallers) awaitGrants() {
	m.t.Helper()
	m.earlier.awaitGrants(m.current.AwaitGrants)
}

func (m mixedCallers) wantFlawless() {
	m.t.Helper()
	m.earlier.wantFlawless()
	if r := m.current.Stop(); len(r.Failed)+len(r.Lost)+r.Overlaps+r.Stale > 0 {
		m.t.Errorf("current clients: got report %+v, want no anomaly", r)
	}
}
