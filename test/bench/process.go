package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"time"
)

// patience is how long a service may take to start, to reply or to recover.
const patience = 30 * time.Second

// process is a child process. It never outlives this one.
type process struct {
	*exec.Cmd
	log   string // path of the file with its output
	ended chan struct{}
}

// startProcess starts cmd, and logs its output to a file in dir.
func startProcess(dir string, cmd *exec.Cmd) (*process, error) {
	log, err := os.CreateTemp(dir, "*.log")
	if err != nil {
		return nil, err
	}
	defer func() { _ = log.Close() }()
	if cmd.Stderr = log; cmd.Stdout == nil {
		cmd.Stdout = log
	}
	endWithParent(cmd)
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &process{Cmd: cmd, log: log.Name(), ended: make(chan struct{})}
	go func() {
		_ = cmd.Wait()
		close(p.ended)
	}()
	return p, nil
}

// kill sends SIGKILL and waits for the process to exit.
func (p *process) kill() {
	_ = p.Process.Kill()
	<-p.ended
}

func (p *process) logged() string {
	log, _ := os.ReadFile(p.log)
	return string(log)
}

// await polls check until it returns nil, the process exits, or patience runs out.
func (p *process) await(ctx context.Context, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for {
		err := check(ctx)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(10 * time.Millisecond):
		case <-p.ended:
			log := strings.TrimSpace(p.logged())
			return fmt.Errorf("%s ended with %s: %s", p.Path, p.ProcessState, log[strings.LastIndex(log, "\n")+1:])
		case <-ctx.Done():
			return errors.Join(context.Cause(ctx), err)
		}
	}
}

// output runs a command in dir and returns what it printed.
func output(ctx context.Context, dir, program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w\n%s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// freeAddrs returns loopback addresses that were free a moment ago.
func freeAddrs(n int) ([]string, error) {
	addrs := make([]string, n)
	for i := range addrs {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, err
		}
		defer func() { _ = listener.Close() }()
		addrs[i] = listener.Addr().String()
	}
	return addrs, nil
}

// portOf returns the port of an address from freeAddrs.
func portOf(addr string) string { return strings.TrimPrefix(addr, "127.0.0.1:") }

// sleep waits for d, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
}
