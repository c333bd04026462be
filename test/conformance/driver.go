//go:build unix

package conformance

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// driver is a running driver process.
type driver struct {
	// role changes when the process goes on to another scenario.
	role      atomic.Pointer[role]
	cmd       *exec.Cmd
	input     *os.File
	lacks     []string
	scenarios int
	// open reports whether it has an open client, and dismissed whether a step has ended it.
	open, dismissed bool

	greeting mailbox[string]
	calls    sync.Map // of *call, by ID
	// violations are breaches of the driver protocol, and stderr has the lines of standard error.
	violations mailbox[error]
	stderr     mailbox[string]
	// exited is closed when the process has ended and all its output is read.
	exited chan struct{}
}

// role is the part of a driver in one scenario.
type role struct {
	name string
	log  *transcript
	// prefix keeps the IDs of commands apart from the process's earlier scenarios.
	prefix string
}

func (d *driver) String() string { return d.role.Load().name }

func (d *driver) logf(format string, args ...any) {
	d.role.Load().log.addf("%s "+format, append([]any{d}, args...)...)
}

// cast gives the driver its role in a scenario.
func (d *driver) cast(name string, log *transcript) {
	next := &role{name: "driver" + name, log: log}
	if d.scenarios++; d.scenarios > 1 {
		next.prefix = fmt.Sprintf("s%d.", d.scenarios)
	}
	d.role.Store(next)
}

// isIdle reports whether the driver has answered all its commands.
func (d *driver) isIdle() bool {
	for range d.calls.Range {
		return false
	}
	return true
}

// call is a command that was sent.
type call struct {
	id, verb string
	driver   *driver
	sent     time.Time
	answers  mailbox[answer]
}

type answer struct {
	outcome string
	fields  map[string]string
}

func (a answer) String() string {
	return strings.TrimSuffix(a.outcome+": "+a.fields["message"], ": ")
}

// isWithheld reports whether a driver must not inherit a variable. LOCK_* could lead it to the
// user's own servers. The others slow down every start of Node or Python.
func isWithheld(variable string) bool {
	name, _, _ := strings.Cut(variable, "=")
	return strings.HasPrefix(name, "LOCK_") || name == "NODE_EXTRA_CA_CERTS" || name == "PYTHONDONTWRITEBYTECODE"
}

func startDriver(name string, command, env []string, log *transcript) (*driver, error) {
	d := &driver{cmd: exec.Command(command[0], command[1:]...), exited: make(chan struct{})}
	d.cast(name, log)
	d.cmd.Env = append(slices.DeleteFunc(os.Environ(), isWithheld), env...)
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // Signals must reach a driver behind a shell.
	stdin, input, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	d.cmd.Stdin, d.input = stdin, input
	stdout, outErr := d.cmd.StdoutPipe()
	stderr, errErr := d.cmd.StderrPipe()
	if err = errors.Join(outErr, errErr); err == nil {
		err = d.cmd.Start()
	}
	_ = stdin.Close() // The process has its own copy.
	if err != nil {
		return nil, errors.Join(err, input.Close())
	}
	go func() {
		defer close(d.exited)
		var reading sync.WaitGroup
		reading.Go(func() { d.readAnswers(stdout) })
		reading.Go(func() { d.readErrors(stderr) })
		reading.Wait()
		_ = d.cmd.Wait() // ProcessState has the status.
		d.logf("ended: %s", d.cmd.ProcessState)
	}()
	return d, nil
}

func (d *driver) readAnswers(stdout io.Reader) {
	lines := bufio.NewScanner(stdout)
	for first := true; lines.Scan(); first = false {
		d.logf("< %s", lines.Text())
		if first {
			d.greeting.put(lines.Text())
		} else if err := d.deliver(lines.Text()); err != nil {
			d.violations.put(fmt.Errorf("%s printed %q: %w", d, lines.Text(), err))
		}
	}
	if err := lines.Err(); err != nil {
		d.violations.put(fmt.Errorf("reading from %s: %w", d, err))
	}
}

func (d *driver) readErrors(stderr io.Reader) {
	for lines := bufio.NewScanner(stderr); lines.Scan(); {
		d.logf("stderr: %s", lines.Text())
		// A JVM announces options from the environment, and cannot be told not to.
		if !strings.HasPrefix(strings.TrimPrefix(lines.Text(), "NOTE: "), "Picked up ") {
			d.stderr.put(lines.Text())
		}
	}
}

func (d *driver) deliver(line string) (err error) {
	words := strings.Split(strings.TrimRight(line, " "), " ")
	found, ok := d.calls.Load(words[0])
	if !ok || len(words) < 2 {
		return errors.New("want the ID of an unanswered command and an outcome")
	}
	c, a := found.(*call), answer{outcome: words[1], fields: map[string]string{}}
	for _, field := range words[2:] {
		name, value, ok := strings.Cut(field, "=")
		if a.fields[name], err = url.QueryUnescape(value); err != nil || !ok {
			return fmt.Errorf("%q is not name=value with a percent-encoded value", field)
		}
	}
	if a.fields["message"] == "" && slices.Contains([]string{"timeout", "unavailable", "invalid"}, a.outcome) {
		return errors.New("this outcome needs a message")
	}
	if !slices.Contains([]string{"entered", "told", "reported"}, a.outcome) {
		d.calls.Delete(words[0])
	}
	a.fields["took"] = strconv.FormatInt(time.Since(c.sent).Milliseconds(), 10)
	c.answers.put(a)
	return nil
}

func (d *driver) send(id, verb string, fields []string, patience time.Duration) (*call, error) {
	c := &call{id: id, verb: verb, driver: d, sent: time.Now()}
	prefix := d.role.Load().prefix
	d.calls.Store(prefix+id, c)
	line := strings.Join(append([]string{prefix + id, verb}, fields...), " ")
	line = strings.NewReplacer(" call=", " call="+prefix, " lock=", " lock="+prefix).Replace(line)
	d.logf("> %s", line)
	_ = d.input.SetWriteDeadline(c.sent.Add(patience)) // The write reports a closed pipe.
	if _, err := d.input.WriteString(line + "\n"); err != nil {
		return nil, fmt.Errorf("%s does not read its input: %w", d, err)
	}
	return c, nil
}

func (d *driver) hasExited() bool {
	select {
	case <-d.exited:
		return true
	default:
		return false
	}
}

// checkAlive returns an error if it is pointless to wait for the driver.
func (d *driver) checkAlive() error {
	if !d.dismissed && d.hasExited() {
		return errors.Join(fmt.Errorf("%s ended too early: %s", d, d.cmd.ProcessState), d.checkOutput())
	}
	violation, _ := d.violations.take()
	return violation
}

func (d *driver) checkOutput() error {
	if line, ok := d.stderr.take(); ok {
		return fmt.Errorf("%s wrote to standard error: %s", d, line)
	}
	violation, _ := d.violations.take()
	return violation
}

func (d *driver) signal(signal syscall.Signal) error {
	if d.hasExited() { // Another process may have its ID by now.
		return fmt.Errorf("%s has ended", d)
	}
	return syscall.Kill(-d.cmd.Process.Pid, signal)
}

// kill ends the process if it still runs.
func (d *driver) kill() {
	d.dismissed = true
	_ = d.signal(syscall.SIGKILL)
	_ = d.input.Close()
	<-d.exited
}
