package packages

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

var (
	root    = flag.String("root", "", "the Debian system that debian.sh made")
	newDist = flag.String("new", "", "the absolute path of the release to test")
	oldDist = flag.String("old", "", "the absolute path of an earlier release to upgrade from")
)

// timeout limits each command and each wait.
const timeout = 90 * time.Second

// A machine is a running Debian system named lock1. It has the releases in /new and /old, and the
// repository in /source.
type machine struct {
	t   *testing.T
	pid string // of its first process
}

// boot starts a machine with systemd. It makes the test parallel.
func boot(t *testing.T) *machine {
	t.Helper()
	m := start(t, "--boot")
	m.await("systemctl is-active multi-user.target")
	return m
}

// start starts a machine with the given arguments for systemd-nspawn.
func start(t *testing.T, args ...string) *machine {
	t.Helper()
	if *root == "" || *newDist == "" || *oldDist == "" {
		t.Skip("needs -root, -new and -old; run .ci/release packages")
	}
	t.Parallel()
	return startAnother(t, args...)
}

// startAnother is like start, for a test that already has a machine.
func startAnother(t *testing.T, args ...string) *machine {
	t.Helper()
	source, err := filepath.Abs("../..")
	must(t, err)
	cmd := exec.Command("./debian.sh", "boot", *root, t.TempDir(),
		"--bind-ro", *newDist+":/new", "--bind-ro", *oldDist+":/old", "--bind-ro", source+":/source")
	cmd.Args = append(cmd.Args, args...)
	cmd.Stderr = t.Output()
	power, err := cmd.StdinPipe()
	must(t, err)
	output, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() {
		must(t, power.Close())
		must(t, cmd.Wait())
	})
	var nspawn string
	_, err = fmt.Fscan(output, &nspawn)
	must(t, err)

	m := &machine{t: t}
	must(t, poll.Within(t.Context(), timeout, func() error { return m.attach(nspawn) }))
	return m
}

// attach finds the machine's first process. It checks the root directory, so that no command can
// run on the host while the machine is still being set up.
func (m *machine) attach(nspawn string) error {
	child, err := exec.Command("pgrep", "--parent", nspawn, "--exact", "systemd|sleep").Output()
	if err != nil {
		return fmt.Errorf("the machine has not started: %w", err)
	}
	m.pid = strings.TrimSpace(string(child))
	_, err = os.Stat("/proc/" + m.pid + "/root/new/SHA256SUMS")
	return err
}

// try runs a shell script as root, up to the first command that fails.
func (m *machine) try(script string) (string, error) {
	ctx, cancel := context.WithTimeout(m.t.Context(), timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target", m.pid, "bash", "-ec", script)
	cmd.Env = []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "LANG=C.UTF-8"}
	cmd.WaitDelay = 10 * time.Second
	output, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", script, err, output)
	}
	return strings.TrimSpace(string(output)), err
}

// run requires that the script succeeds and prints all the wanted texts. It returns the output.
func (m *machine) run(script string, want ...string) string {
	m.t.Helper()
	output, err := m.try(script)
	must(m.t, err)
	for _, text := range want {
		if !strings.Contains(output, text) {
			m.t.Fatalf("%s: want %q in\n%s", script, text, output)
		}
	}
	return output
}

// await repeats the script until it succeeds.
func (m *machine) await(script string) {
	m.t.Helper()
	must(m.t, poll.Within(m.t.Context(), timeout, func() error {
		_, err := m.try(script)
		return err
	}))
}

// hold acquires a lock, and returns a script that succeeds while it is still held.
func (m *machine) hold() string {
	m.t.Helper()
	return "caddylock keep held --lease 10m " + m.run("caddylock acquire held --lease 10m")
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
