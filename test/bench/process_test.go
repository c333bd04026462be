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
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/bench/internal/procstat"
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
	log, err := os.Create(filepath.Join(b.TempDir(), role+".log"))
	check(b, err)
	defer log.Close()
	p := &process{role: role, addr: addr, cmd: exec.Command(testBinary(b)), log: log.Name(), ended: make(chan struct{})}
	p.cmd.Stderr = log
	p.commands, p.replies = startChild(b, p.cmd, role, addr, env...)
	go func() {
		_, _ = p.cmd.Process.Wait()
		close(p.ended)
	}()
	b.Cleanup(func() {
		p.stop(b)
		showLog(b, p.log)
	})
	p.awaitReady(b)
	return p
}

func testBinary(b *testing.B) string {
	binary, err := os.Executable()
	check(b, err)
	return binary
}

// startChild starts cmd, which runs the test binary, in a role.
func startChild(b *testing.B, cmd *exec.Cmd, role, addr string, env ...string) (stdin io.WriteCloser, stdout *bufio.Reader) {
	b.Helper()
	cmd.Env = slices.Concat(os.Environ(), env, []string{roleVariable + "=" + role, addressVariable + "=" + addr})
	stdin, err := cmd.StdinPipe()
	check(b, err)
	out, err := cmd.StdoutPipe()
	check(b, err)
	check(b, cmd.Start())
	return stdin, bufio.NewReader(out)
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
	check(b, err)
	return bytes.Count(log, []byte(text))
}

// cpuTime returns the CPU time that a process has used so far.
func cpuTime(b *testing.B, pid int) time.Duration {
	b.Helper()
	cpu, err := procstat.CPUTime(pid)
	check(b, err)
	return cpu
}

func (p *process) pid() int { return p.cmd.Process.Pid }

// usage is the resource usage of a process.
type usage struct {
	rss, heap               int64 // bytes
	goroutines, descriptors int
}

// collect returns the resource usage of the process after a garbage collection.
func (p *process) collect(b *testing.B) (u usage) {
	b.Helper()
	_, err := io.WriteString(p.commands, "\n")
	check(b, err)
	reply, err := p.replies.ReadString('\n')
	check(b, err)
	_, err = fmt.Sscanf(reply, controlReply, &u.heap, &u.goroutines)
	check(b, err)
	u.rss, err = procstat.ResidentBytes(p.pid())
	check(b, err)
	u.descriptors, err = procstat.Descriptors(p.pid())
	check(b, err)
	return u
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
