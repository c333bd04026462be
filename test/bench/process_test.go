package bench

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/ports"
)

const (
	startTimeout = 30 * time.Second
	stopTimeout  = 10 * time.Second
)

// process is a server in a child process, with its control pipe. It is not safe for concurrent use.
type process struct {
	role     string
	addr     string
	cmd      *exec.Cmd
	commands io.WriteCloser
	replies  *bufio.Reader
	log      string        // the file of its standard error
	ended    chan struct{} // closed once the child has ended
}

// startProcess runs the test binary in a role and waits until it serves. The process is stopped
// when the benchmark ends.
func startProcess(b *testing.B, role, addr string, env ...string) *process {
	b.Helper()
	if runtime.GOOS != "linux" {
		b.Skip("the benchmarks need Linux")
	}
	p := &process{role: role, addr: addr, ended: make(chan struct{})}
	if err := p.start(b, env); err != nil {
		b.Fatalf("starting the %s: %v", role, err)
	}
	b.Cleanup(func() { p.stop(b) })
	p.awaitReady(b)
	return p
}

func (p *process) start(b *testing.B, env []string) error {
	binary, err := os.Executable()
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(b.TempDir(), p.role+".log"))
	if err != nil {
		return err
	}
	defer log.Close()
	p.log = log.Name()
	p.cmd = exec.Command(binary)
	p.cmd.Env = append(os.Environ(), roleVariable+"="+p.role, addressVariable+"="+p.addr)
	p.cmd.Env = append(p.cmd.Env, env...)
	p.cmd.Stderr = log
	if p.commands, err = p.cmd.StdinPipe(); err != nil {
		return err
	}
	replies, err := p.cmd.StdoutPipe()
	if err != nil {
		return err
	}
	p.replies = bufio.NewReader(replies)
	if err := p.cmd.Start(); err != nil {
		return err
	}
	go func() {
		_, _ = p.cmd.Process.Wait()
		close(p.ended)
	}()
	b.Cleanup(func() { showLog(b, p.log) })
	return nil
}

// stop closes the control pipe, which ends the child.
func (p *process) stop(b *testing.B) {
	p.commands.Close()
	select {
	case <-p.ended:
	case <-time.After(stopTimeout):
		b.Errorf("the %s did not end within %s; killing it", p.role, stopTimeout)
		_ = p.cmd.Process.Kill()
		<-p.ended
	}
}

// showLog prints the end of a server's log if the benchmark failed.
func showLog(b *testing.B, name string) {
	if !b.Failed() {
		return
	}
	const tailBytes = 4 << 10
	text, _ := os.ReadFile(name)
	b.Logf("end of %s:\n%s", filepath.Base(name), text[max(0, len(text)-tailBytes):])
}

func (p *process) awaitReady(b *testing.B) {
	b.Helper()
	for end := time.Now().Add(startTimeout); ; time.Sleep(20 * time.Millisecond) {
		err := p.query()
		if err == nil {
			return
		}
		select {
		case <-p.ended:
			b.Fatalf("the %s ended before it answered", p.role)
		default:
		}
		if time.Now().After(end) {
			b.Fatalf("the %s did not answer within %s: %v", p.role, startTimeout, err)
		}
	}
}

// query returns an error until the server answers or redirects requests.
func (p *process) query() error {
	conn, err := dialLineConn(p.addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	reply, err := conn.ask("Q ready")
	if err == nil && !strings.HasPrefix(reply, "Q ") && !strings.HasPrefix(reply, "M ") {
		err = fmt.Errorf("unexpected reply %q", reply)
	}
	return err
}

// awaitLogged waits until the process has logged text the given number of times.
func (p *process) awaitLogged(b *testing.B, text string, times int) {
	b.Helper()
	for end := time.Now().Add(startTimeout); p.logged(b, text) < times; time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			b.Fatalf("the %s did not log %q %d times within %s", p.role, text, times, startTimeout)
		}
	}
}

// logged returns how often the process has logged a text.
func (p *process) logged(b *testing.B, text string) int {
	b.Helper()
	log, err := os.ReadFile(p.log)
	if err != nil {
		b.Fatal(err)
	}
	return bytes.Count(log, []byte(text))
}

// usage returns the current resource usage of the process.
func (p *process) usage() (usage, error) { return p.ask(commandUsage) }

// collect returns the resource usage of the process after a garbage collection.
func (p *process) collect(b *testing.B) usage {
	b.Helper()
	u, err := p.ask(commandGC)
	if err != nil {
		b.Fatal(err)
	}
	return u
}

func (p *process) ask(command string) (usage, error) {
	var u usage
	if _, err := io.WriteString(p.commands, command+"\n"); err != nil {
		return u, fmt.Errorf("asking the %s for its %s: %w", p.role, command, err)
	}
	answer, err := p.replies.ReadString('\n')
	if err != nil {
		return u, fmt.Errorf("asking the %s for its %s: %w", p.role, command, err)
	}
	if _, err := fmt.Sscanf(answer, usageFormat, &u.cpu, &u.rss, &u.heap, &u.goroutines, &u.descriptors); err != nil {
		return u, fmt.Errorf("the %s answered %q: %w", p.role, strings.TrimSpace(answer), err)
	}
	return u, nil
}

// freeAddresses reserves n loopback addresses.
func freeAddresses(b *testing.B, n int) []string {
	b.Helper()
	addrs := make([]string, n)
	for i := range addrs {
		addrs[i] = ports.Free(b)
	}
	return addrs
}
