package docs

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/executable"
	"github.com/caddylock/caddylock/test/orphans"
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

// newReader returns a reader, and leaves the test to .ci/run.
func newReader(t *testing.T) *reader {
	t.Helper()
	effort.SkipIfQuick(t)
	return newQuickReader(t)
}

func newQuickReader(t *testing.T) *reader {
	t.Helper()
	home, locks, admin := ports.SocketDir(t), ports.Free(t), ports.Free(t)
	self, err := os.Executable()
	must(t, err)
	must(t, os.Symlink(self, filepath.Join(home, "caddy")))
	must(t, os.Symlink(commandBinary, filepath.Join(home, "caddylock")))
	return &reader{
		t: t, home: home,
		env: []string{"HOME=" + home, "PATH=" + home + ":/usr/bin:/bin", "LOCK_ADDR=" + locks, "CADDY_ADMIN=" + admin},
		local: strings.NewReplacer(
			"127.0.0.1:7301", locks, ":7301", locks, ":7443", strings.TrimPrefix(ports.Free(t), "127.0.0.1"),
			"lock1,lock2,lock3", locks, "/usr/local/bin", home,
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

// span returns the first inline code of a page that begins with start.
func (r *reader) span(page, start string) string {
	r.t.Helper()
	_, after, found := strings.Cut(readFile(r.t, repository, page), "`"+start)
	if !found {
		r.t.Fatalf("%s has no inline code that begins with %q", page, start)
	}
	rest, _, _ := strings.Cut(after, "`")
	return start + rest
}

func (r *reader) save(name, text string) {
	r.t.Helper()
	must(r.t, os.WriteFile(filepath.Join(r.home, name), []byte(r.local.Replace(text)), 0o600))
}

// install puts a program on the reader's PATH.
func (r *reader) install(name, text string) {
	r.t.Helper()
	must(r.t, executable.Write(filepath.Join(r.home, name), r.local.Replace(text)))
}

// startServer starts the server of the quick start, with any further sites.
func (r *reader) startServer(sites ...string) {
	r.t.Helper()
	pagePort := strings.TrimPrefix(ports.Free(r.t), "127.0.0.1")
	example := strings.ReplaceAll(readFile(r.t, repository, "caddyfile.example"), ":7311", pagePort)
	r.save("Caddyfile", example+strings.Join(sites, "\n"))
	r.run("caddy start")
}

// run runs a script that must succeed, and returns its output. A server that the script starts
// runs until the test ends.
func (r *reader) run(script string) string {
	r.t.Helper()
	return r.start(script).succeed()
}

// A process is a shell that a reader has started.
type process struct {
	t      *testing.T
	shell  *exec.Cmd
	input  io.Writer
	output string
	// wait waits for the shell to exit. It may be called more than once.
	wait func() error
}

// start starts a script, whose process group is killed when the test ends.
func (r *reader) start(script string) *process {
	r.t.Helper()
	// A server in the background would keep a pipe open.
	output, err := os.CreateTemp(r.home, "output")
	must(r.t, err)
	ctx, cancel := context.WithTimeout(context.Background(), scriptTimeout+*evening)
	r.t.Cleanup(cancel)
	shell := exec.CommandContext(ctx, "sh", "-ec", r.local.Replace(script))
	shell.Dir = r.home
	shell.Env = r.env
	shell.Stdout = output
	shell.Stderr = output
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	input, err := shell.StdinPipe()
	must(r.t, err)
	must(r.t, shell.Start())
	must(r.t, output.Close())

	// The system can reuse the number of an empty group, so such a group must get no signal.
	group := -shell.Process.Pid
	dismiss, err := orphans.Guard(group)
	must(r.t, err)
	isEmpty := false
	wait := sync.OnceValue(func() error {
		err := shell.Wait()
		isEmpty = syscall.Kill(group, 0) != nil
		if isEmpty {
			dismiss()
		}
		return err
	})
	r.t.Cleanup(func() {
		if !isEmpty {
			_ = syscall.Kill(group, syscall.SIGKILL)
		}
		_ = wait()
		dismiss()
	})
	return &process{t: r.t, shell: shell, input: input, output: output.Name(), wait: wait}
}

// printed returns the output so far.
func (p *process) printed() string {
	p.t.Helper()
	text, err := os.ReadFile(p.output)
	must(p.t, err)
	return string(text)
}

// succeed waits for the script, which must succeed, and returns its output.
func (p *process) succeed() string {
	p.t.Helper()
	if err := p.wait(); err != nil {
		p.t.Fatalf("%s\nfailed with %v:\n%s", p.shell, err, p.printed())
	}
	return p.printed()
}

// await waits until the output matches a regular expression, and returns the match.
func (p *process) await(want string) string {
	p.t.Helper()
	pattern := regexp.MustCompile("(?m)" + want)
	caddytest.Await(p.t, func() error {
		if printed := p.printed(); !pattern.MatchString(printed) {
			return fmt.Errorf("%s\nprinted:\n%s\nwant a match of %s", p.shell, printed, want)
		}
		return nil
	})
	return pattern.FindString(p.printed())
}

// enter sends a line to the script's standard input.
func (p *process) enter(line string) {
	p.t.Helper()
	_, err := fmt.Fprintln(p.input, line)
	must(p.t, err)
}

// expect is like run, and checks that a line of the output matches a regular expression.
func (r *reader) expect(script, want string) {
	r.t.Helper()
	if printed := r.run(script); !regexp.MustCompile("(?m)" + want).MatchString(printed) {
		r.t.Fatalf("%s\nprinted:\n%s\nwant a match of %s", script, printed, want)
	}
}
