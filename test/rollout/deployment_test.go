//go:build unix

package rollout

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/orphans"
	"github.com/caddylock/caddylock/test/poll"
)

const patience = 2 * time.Minute

// deployment is a server and the replicas of one example.
type deployment struct {
	t       *testing.T
	command []string
	address string
	rival   *client.Client
	// All replicas and the rival append to log, so it has their writes in the true order.
	log *os.File
}

type process struct {
	cmd    *exec.Cmd
	exited atomic.Bool
}

type write struct {
	key   string
	token uint64
}

var writeLine = regexp.MustCompile(`writing (\w+) with token (\d+)\n`)

func buildServer(t *testing.T) string {
	cmd := exec.Command("sh", "../lockserver/build.sh")
	cmd.Stderr = os.Stderr
	path, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	return strings.TrimSpace(string(path))
}

func newDeployment(t *testing.T, server string, command []string) *deployment {
	d := &deployment{t: t, command: command}
	var err error
	d.log, err = os.OpenFile(filepath.Join(t.TempDir(), "log"), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	d.must(err)
	d.address = d.startServer(server)
	d.rival, err = client.New([]string{d.address})
	d.must(err)
	t.Cleanup(func() {
		_ = d.rival.Close(context.Background())
		_ = d.log.Close()
		if t.Failed() {
			t.Log(d.output())
		}
	})
	return d
}

func (d *deployment) startServer(program string) (address string) {
	cmd := exec.CommandContext(d.t.Context(), program)
	_, err := cmd.StdinPipe() // The server runs while this is open.
	d.must(err)
	stdout, err := cmd.StdoutPipe()
	d.must(err)
	d.must(cmd.Start())
	d.t.Cleanup(func() { _ = cmd.Wait() })
	address, err = bufio.NewReader(stdout).ReadString('\n')
	d.must(err)
	return strings.TrimSpace(address)
}

// start starts a replica, which is killed at the end of the test.
func (d *deployment) start(final finalRows) *process {
	p := &process{cmd: exec.CommandContext(d.t.Context(), d.command[0], d.command[1:]...)}
	p.cmd.Stdout, p.cmd.Stderr = d.log, d.log
	p.cmd.Env = slices.DeleteFunc(os.Environ(), func(entry string) bool {
		// Unbuffered, Python would write a line and its end separately.
		return strings.HasPrefix(entry, "PYTHONUNBUFFERED=")
	})
	// Spring closes the client under a running job only after this time, by default 30 seconds.
	p.cmd.Env = append(p.cmd.Env, "LOCK_ADDR="+d.address, "SPRING_LIFECYCLE_TIMEOUTPERSHUTDOWNPHASE=500ms")
	// Node then outlives NestJS's shutdown until the job ends, as process 1 of a container does.
	p.cmd.Env = append(p.cmd.Env, "NODE_OPTIONS=--import=data:text/javascript,process.on('SIGTERM',()=>{})")
	for key, rows := range final {
		p.cmd.Env = append(p.cmd.Env, fmt.Sprintf("%s_FINAL_ROWS=%d", strings.ToUpper(key), rows))
	}
	d.must(p.cmd.Start())
	dismiss, err := orphans.Guard(p.cmd.Process.Pid)
	d.must(err)
	go func() {
		_ = p.cmd.Wait() // The frameworks exit with the status of the signal.
		dismiss()
		p.exited.Store(true)
	}()
	d.t.Cleanup(func() { d.await("the replica is killed", p.exited.Load) })
	return p
}

func (d *deployment) output() string {
	text, err := os.ReadFile(d.log.Name())
	d.must(err)
	return string(text)
}

func (d *deployment) writes() (writes []write) {
	for _, match := range writeLine.FindAllStringSubmatch(d.output(), -1) {
		token, err := strconv.ParseUint(match[2], 10, 64)
		d.must(err)
		writes = append(writes, write{match[1], token})
	}
	return writes
}

func (d *deployment) query(key string) client.Status {
	status, err := d.rival.Query(d.t.Context(), team+key)
	d.must(err)
	return status
}

// await is [poll.Until] with the time that a framework needs to start on a busy machine.
func (d *deployment) await(what string, done func() bool) {
	d.t.Helper()
	d.must(poll.Within(context.Background(), patience, func() error {
		if !done() {
			return errors.New("waiting until " + what)
		}
		return nil
	}))
}

func (d *deployment) must(err error) {
	d.t.Helper()
	if err != nil {
		d.t.Fatal(err)
	}
}
