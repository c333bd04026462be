package docs

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/ports"
)

// scriptTimeout ends a script that hangs.
const scriptTimeout = 2 * time.Minute

// A reader follows the manual in an empty home directory, with caddy, caddylock and the system's
// tools.
type reader struct {
	t    *testing.T
	home string
	env  []string
	// local moves the manual's ports and system directories to ones that belong to the test.
	local *strings.Replacer
}

func newReader(t *testing.T) *reader {
	t.Helper()
	home, locks, admin := t.TempDir(), ports.Free(t), ports.Free(t)
	self, err := os.Executable()
	must(t, err)
	must(t, os.Symlink(self, filepath.Join(home, "caddy")))
	must(t, os.Symlink(self, filepath.Join(home, "caddylock")))
	return &reader{
		t: t, home: home,
		env: []string{"HOME=" + home, "PATH=" + home + ":/usr/bin:/bin", "LOCK_ADDR=" + locks, "CADDY_ADMIN=" + admin},
		local: strings.NewReplacer(
			"127.0.0.1:7301", locks, ":7301", locks, ":7443", strings.TrimPrefix(ports.Free(t), "127.0.0.1"),
			"/etc/caddy", filepath.Join(home, "etc"), "sudo ", "", "sleep 10", "true"),
	}
}

// block returns the first code block of a page that contains part.
func (r *reader) block(page, part string) string {
	r.t.Helper()
	for _, block := range codeBlock.FindAllString(readFile(r.t, repository, page), -1) {
		if strings.Contains(block, part) {
			_, code, _ := strings.Cut(strings.TrimSuffix(block, "```"), "\n")
			return code
		}
	}
	r.t.Fatalf("%s has no code block with %q", page, part)
	return ""
}

func (r *reader) save(name, text string) {
	r.t.Helper()
	must(r.t, os.WriteFile(filepath.Join(r.home, name), []byte(r.local.Replace(text)), 0o600))
}

// run runs a script that must succeed, and returns its output. A server that the script starts
// runs until the test ends.
func (r *reader) run(script string) string {
	r.t.Helper()
	// A server in the background would keep a pipe open.
	output, err := os.CreateTemp(r.home, "output")
	must(r.t, err)
	ctx, cancel := context.WithTimeout(r.t.Context(), scriptTimeout)
	defer cancel()
	shell := exec.CommandContext(ctx, "sh", "-ec", r.local.Replace(script))
	shell.Dir, shell.Env, shell.Stdout, shell.Stderr = r.home, r.env, output, output
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(r.t, shell.Start())
	must(r.t, output.Close())
	err = shell.Wait()
	if group := -shell.Process.Pid; syscall.Kill(group, 0) == nil {
		r.t.Cleanup(func() { _ = syscall.Kill(group, syscall.SIGKILL) })
	}
	printed := readFile(r.t, os.DirFS(r.home), filepath.Base(output.Name()))
	if err != nil {
		r.t.Fatalf("%s\nfailed with %v:\n%s", script, err, printed)
	}
	return printed
}

// expect is like run, and checks that a line of the output matches a regular expression.
func (r *reader) expect(script, want string) {
	r.t.Helper()
	if printed := r.run(script); !regexp.MustCompile("(?m)" + want).MatchString(printed) {
		r.t.Fatalf("%s\nprinted:\n%s\nwant a match of %s", script, printed, want)
	}
}
