package main

import (
	"context"
	"fmt"
	"net"
	"os/exec"
	"strings"
	"time"

	"github.com/caddylock/caddylock/test/caddytest"
)

// patience is how long a service may take to start, to reply or to recover.
const patience = 30 * time.Second

// process is a child process. It never outlives this one.
type process struct{ *caddytest.Process }

// startProcess starts cmd, and logs its output to a file in dir.
func startProcess(dir string, cmd *exec.Cmd) (*process, error) {
	endWithParent(cmd)
	started, err := caddytest.Start(cmd, dir)
	if err != nil {
		return nil, err
	}
	return &process{started}, nil
}

// kill sends SIGKILL and waits for the process to exit.
func (p *process) kill() {
	_ = p.Cmd.Process.Kill()
	<-p.Exited()
}

func (p *process) logged() string {
	log, _ := p.ReadLog()
	return log
}

// await polls check until it returns nil, the process exits, or patience runs out.
func (p *process) await(ctx context.Context, check func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return p.Await(ctx, patience, func() error { return check(ctx) })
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
