//go:build unix

package replicas

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// Replica is a process with one client. It can join its group again after it has left.
type Replica struct {
	// Hangs makes the work of the next join go on after it was told to stop, until [Replica.EndWork].
	Hangs bool

	group *Group
	name  string
	cmd   *exec.Cmd
	input io.WriteCloser
	// answers receives the ID of each command that has succeeded. It is closed when the process has ended.
	answers chan string
	// commands counts the commands, which gives their IDs. spread is the ID of the latest spread.
	commands, spread int
	// member reports whether the process has joined and runs.
	member bool
}

func (r *Replica) String() string { return r.name }

// Command finds the command of a client's driver in what "check.sh driver" has printed.
func Command(printed, client string) ([]string, error) {
	for line := range strings.SplitSeq(printed, "\n") {
		if command, ok := strings.CutPrefix(line, client+"\t"); ok {
			return strings.Split(command, "\t"), nil
		}
	}
	return nil, fmt.Errorf("check.sh printed no driver named %s:\n%s", client, printed)
}

// Start starts the command of a driver, and returns when its client has reached a server.
func (g *Group) Start(name string, command []string) (*Replica, error) {
	r := &Replica{group: g, name: name, cmd: exec.Command(command[0], command[1:]...), answers: make(chan string, 4)}
	r.cmd.Stderr = os.Stderr
	input, inErr := r.cmd.StdinPipe()
	output, outErr := r.cmd.StdoutPipe()
	if err := cmp.Or(inErr, outErr); err != nil {
		return nil, err
	}
	if err := r.cmd.Start(); err != nil {
		return nil, err
	}
	r.input = input
	g.replicas = append(g.replicas, r)
	go r.read(output)

	if err := r.await(r.send("open addr=" + strings.Join(g.Addrs, ","))); err != nil {
		return nil, err
	}
	return r, r.await(r.send("query key=" + g.Name))
}

// Join makes the replica join its group, and does not wait for that.
func (r *Replica) Join() {
	keys := make([]string, r.group.Keys)
	for i := range keys {
		keys[i] = r.group.Key(i)
	}
	command := fmt.Sprintf("spread group=%s keys=%s lease=%d interval=%d",
		r.group.Name, strings.Join(keys, ","), r.group.Lease.Milliseconds(), r.group.Interval.Milliseconds())
	if r.Hangs {
		command += " stubborn=true"
	}
	r.member = true
	r.spread = r.send(command)
}

// Pid returns the ID of the process.
func (r *Replica) Pid() int { return r.cmd.Process.Pid }

// AnyWork returns the key and the token of some work that has not been told to stop. The token is 0 without any.
func (r *Replica) AnyWork() (key string, token uint64) {
	r.group.mu.Lock()
	defer r.group.mu.Unlock()
	for token, h := range r.group.holds {
		if h.replica == r && h.until.IsZero() {
			return h.key, token
		}
	}
	return "", 0
}

// EndWork makes the work return that hangs on a key.
func (r *Replica) EndWork(key string) error {
	return r.await(r.send(fmt.Sprintf("leave call=%d key=%s", r.spread, key)))
}

// Leave stops the replica in an orderly way, and waits until its spread has returned.
func (r *Replica) Leave() error {
	r.member = false
	return r.await(r.spread, r.send(fmt.Sprint("resign call=", r.spread)))
}

// Kill ends the process, unless it has ended.
func (r *Replica) Kill() {
	_ = r.interrupt(syscall.SIGKILL)
	for range r.answers { // Wait for the end.
	}
	r.endHolds() // Its last lines may have announced more work.
}

// Freeze stops the process without closing its connections.
func (r *Replica) Freeze() error { return r.interrupt(syscall.SIGSTOP) }

// Thaw continues a frozen member.
func (r *Replica) Thaw() error {
	r.member = true
	return r.cmd.Process.Signal(syscall.SIGCONT)
}

// interrupt sends a signal that ends the replica's work for now.
func (r *Replica) interrupt(signal syscall.Signal) error {
	r.member = false
	r.endHolds()
	return r.cmd.Process.Signal(signal)
}

func (r *Replica) endHolds() {
	r.group.mu.Lock()
	defer r.group.mu.Unlock()
	for _, h := range r.group.holds {
		if h.replica == r && h.until.IsZero() {
			h.until = time.Now().Truncate(time.Millisecond)
		}
	}
}

// send returns the command's ID. If the process has ended, no answer comes, which await and Settle report.
func (r *Replica) send(command string) (id int) {
	r.commands++
	_, _ = fmt.Fprintln(r.input, r.commands, command)
	return r.commands
}

// await waits until the commands have succeeded, in any order.
func (r *Replica) await(ids ...int) error {
	timeout := time.After(3 * poll.Timeout)
	for range ids {
		select {
		case _, running := <-r.answers:
			if running {
				continue
			}
		case <-timeout:
		}
		r.group.mu.Lock()
		defer r.group.mu.Unlock()
		return errors.Join(fmt.Errorf("%s did not finish the commands %v", r, ids), r.group.failure)
	}
	return nil
}

func (r *Replica) read(output io.Reader) {
	defer close(r.answers)
	for lines := bufio.NewScanner(output); lines.Scan(); {
		id, rest, _ := strings.Cut(lines.Text(), " ")
		switch outcome, fields, _ := strings.Cut(rest, " "); {
		case id == "ready", outcome == "reported":
		case outcome == "ok":
			r.answers <- id
		default:
			r.record(outcome, fields)
		}
	}
	_ = r.cmd.Wait() // The process was killed, or Settle misses its work.
}

// record notes that work has begun or was told to stop. Any other line is a failure.
func (r *Replica) record(outcome, text string) {
	fields, err := url.ParseQuery(strings.ReplaceAll(text, " ", "&"))
	token, tokenErr := strconv.ParseUint(fields.Get("token"), 10, 64)
	millis, timeErr := strconv.ParseInt(fields.Get("at"), 10, 64)
	valid := cmp.Or(err, tokenErr, timeErr) == nil

	g := r.group
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.holds == nil {
		g.holds = map[uint64]*hold{}
	}
	switch h := g.holds[token]; {
	case valid && outcome == "entered" && h == nil:
		g.holds[token] = &hold{replica: r, key: fields.Get("key"), from: time.UnixMilli(millis)}
	case valid && outcome == "told" && h != nil:
		h.told = true
		if h.until.IsZero() {
			h.until = time.UnixMilli(millis)
		}
	default:
		g.failure = cmp.Or(g.failure, fmt.Errorf("%s printed: %s %s", r, outcome, text))
	}
}
