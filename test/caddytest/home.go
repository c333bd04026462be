package caddytest

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// Timeout bounds every wait for a process. Only a hung test reaches it.
const Timeout = 60 * time.Second

// Await is like [poll.UntilNil], but ends the test after [Timeout]. It is for a wait that may include
// the start of a process.
func Await(tb testing.TB, check func() error) {
	tb.Helper()
	if err := poll.Within(context.Background(), Timeout, check); err != nil {
		tb.Fatal(err)
	}
}

// logTailBytes is how much of each home's log a failed test prints.
const logTailBytes = 1 << 16

// Home is a directory with the configuration, the data, the logs and the sockets of a caddy.
type Home struct {
	// Dir is short enough for the path of a Unix socket, unlike the result of TempDir.
	Dir string
	// Name identifies the home in the test's messages. The default is "caddy".
	Name string
	// Binary is the program to run. The default is $CADDYLOCK_BINARY, or else this test binary.
	Binary string

	tb      testing.TB
	servers []*Server
}

// NewHome returns an empty home. When the test ends, the home kills its servers, prints their log if
// the test has failed, and removes its directory.
func NewHome(tb testing.TB) *Home {
	tb.Helper()
	h := &Home{Dir: ports.SocketDir(tb), Name: "caddy", tb: tb}
	tb.Cleanup(h.cleanUp)
	return h
}

func (h *Home) cleanUp() {
	for _, s := range h.servers {
		_ = s.Cmd.Process.Kill()
		if !s.exitsInTime() {
			h.tb.Errorf("%s did not exit after SIGKILL", h.Name)
		}
	}
	if h.tb.Failed() && len(h.servers) > 0 {
		log := h.Log()
		h.tb.Logf("the end of the log of %s:\n%s", h.Name, log[max(0, len(log)-logTailBytes):])
	}
}

// Path returns the path of a file in the home.
func (h *Home) Path(name string) string { return filepath.Join(h.Dir, name) }

// DataDir returns Caddy's data directory.
func (h *Home) DataDir() string { return h.Path("caddy") }

// Admin returns the address that a configuration should give to the admin endpoint.
func (h *Home) Admin() string { return "unix/" + h.Path("admin") }

// Write replaces the home's Caddyfile, and returns its path.
func (h *Home) Write(config string) string {
	h.tb.Helper()
	path := h.Path("Caddyfile")
	if err := os.WriteFile(path, []byte(config), 0o600); err != nil {
		h.tb.Fatal(err)
	}
	return path
}

// Log returns the output of all the home's servers, in the order of their starts.
func (h *Home) Log() string {
	var all strings.Builder
	for _, s := range h.servers {
		all.WriteString(s.Log())
	}
	return all.String()
}

// Command returns a caddy command, such as "validate", that runs in the home's environment. It is
// killed if it runs much longer than [Timeout].
func (h *Home) Command(args ...string) *exec.Cmd {
	h.tb.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 2*Timeout)
	h.tb.Cleanup(cancel)
	cmd := command(ctx, h.program(), h.Dir, args...)
	// With the default GOGC, a short-lived caddy spends a fifth of its time on collections.
	cmd.Env = append(cmd.Env, "GOGC=400")
	return cmd
}

func (h *Home) program() string {
	h.tb.Helper()
	self, err := os.Executable()
	if err != nil {
		h.tb.Fatal(err)
	}
	return cmp.Or(h.Binary, os.Getenv("CADDYLOCK_BINARY"), self)
}

// Launch starts "caddy run", and does not wait until it answers. Each function in prepare may change
// the command before it starts.
//
// On Windows it skips the test. Package packaging/check/system tries a server's process there.
func (h *Home) Launch(configFile string, prepare ...func(*exec.Cmd)) *Server {
	h.tb.Helper()
	platform.SkipOnWindows(h.tb, "controls a server with signals and Unix sockets")
	cmd := RunCommand(h.program(), h.Dir, configFile)
	cmd.Env = append(cmd.Env, probeVariable+"="+h.Path(probePrefix))
	for _, change := range prepare {
		change(cmd)
	}

	process, err := Start(cmd, h.Dir)
	if err != nil {
		h.tb.Fatal(err)
	}
	s := &Server{Process: process, home: h, tb: h.tb}
	h.servers = append(h.servers, s)
	return s
}

// Run runs a caddy subcommand, such as stop, against the admin endpoint. It must succeed.
func (h *Home) Run(args ...string) {
	h.tb.Helper()
	if out, err := h.Command(append(args, "--address", h.Admin())...).CombinedOutput(); err != nil {
		h.tb.Fatalf("caddy %v: %v\n%s", args, err, out)
	}
}

// Reload loads the Caddyfile that was written last.
func (h *Home) Reload() {
	h.tb.Helper()
	h.Run("reload", "--config", h.Path("Caddyfile"), "--adapter", "caddyfile")
}
