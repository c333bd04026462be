package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/caddylock/caddylock/caddymodule/load"
	"github.com/caddylock/caddylock/lockcore/wire"
)

// lease of every acquire: longer than any measurement.
const lease = 10 * time.Minute

// setting is what services are like that are compared with each other.
type setting struct {
	// identity is what they show with TLS; nil is in the clear.
	identity *identity
	// standbys is how many other nodes know what the first one knows.
	standbys int
	// sync is not to answer before they know.
	sync bool
	// cores is how many of them each process of this program may use; 0 stands for all.
	cores int
}

// dialer opens a connection that a load.Lane can use for a workload. The server has served it
// once then, so that opening it is no part of what is measured.
type dialer func(ctx context.Context, w load.Workload) (net.Conn, error)

// service is one process that serves, or several that do so together.
type service struct {
	setting
	dir string
	// on lists the cores that it may use, for taskset; "" stands for all.
	on string
	// addrs are where its nodes serve.
	addrs []string
	// processes are its nodes; the one that is active comes first.
	processes []*process
	dial      dialer
	// readGrant is for load.Config.
	readGrant func(text []byte) (token []byte, ok bool)
	// closers are for the clients that it has.
	closers []func()
}

// run starts one more process.
func (s *service) run(env []string, program string, args ...string) error {
	if s.on != "" {
		program, args = "taskset", append([]string{"--cpu-list", s.on, program}, args...)
	}
	p, err := startProcess(s.dir, env, program, args...)
	if err == nil {
		s.processes = append(s.processes, p)
	}
	return err
}

// runSelf starts this program once more, in a role.
func (s *service) runSelf(role string, env []string, args ...string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if s.cores > 0 {
		env = append(env, fmt.Sprint("GOMAXPROCS=", s.cores))
	}
	return s.run(append(env, roleVariable+"="+role), program, args...)
}

// awaitDial waits until the service takes a connection.
func (s *service) awaitDial(ctx context.Context) error {
	return s.active().await(ctx, func(ctx context.Context) error {
		conn, err := s.dial(ctx, load.Workload{})
		if err == nil {
			conn.Close()
		}
		return err
	})
}

func (s *service) active() *process { return s.processes[0] }

func (s *service) close() {
	for _, c := range s.closers {
		c()
	}
	for _, p := range s.processes {
		p.kill()
	}
}

// cpu returns the processor time that all processes have taken.
func (s *service) cpu() (total time.Duration, err error) {
	for _, p := range s.processes {
		taken, err := cpuTime(p.cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		total += taken
	}
	return total, nil
}

// resident returns the bytes that all processes keep in memory.
func (s *service) resident() (total int64, err error) {
	for _, p := range s.processes {
		bytes, err := residentBytes(p.cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		total += bytes
	}
	return total, nil
}

// sample is what was measured in one go.
type sample struct {
	load.Result
	cpu time.Duration // of the service
	// sinceDue has the latencies of a paced load.
	sinceDue *load.Histogram
}

// cpuEach returns microseconds for each pair.
func (s *sample) cpuEach() float64 { return s.cpu.Seconds() * 1e6 / float64(s.Pairs) }

// fairness is how much more the luckiest client got than the unluckiest one.
func (s *sample) fairness() float64 { return float64(s.Most) / float64(s.Fewest) }

// measure puts a load on the service for a time.
func (s *service) measure(ctx context.Context, w load.Workload, d time.Duration) (*sample, error) {
	var before time.Duration
	result, err := load.Run(ctx, load.Config{
		Workload:  w,
		Duration:  d,
		Lease:     lease,
		ReadGrant: s.readGrant,
		Dial: func(ctx context.Context) (net.Conn, error) {
			conn, err := s.dial(ctx, w)
			if err != nil {
				return nil, err
			}
			before, err = s.cpu()
			return conn, err
		},
	})
	if err != nil {
		return nil, err
	}
	after, err := s.cpu()
	return &sample{Result: result, cpu: after - before}, err
}

// connect opens a connection to an address of the service.
func (s *service) connect(ctx context.Context, addr string) (net.Conn, error) {
	var config *tls.Config
	if s.identity != nil {
		config = s.identity.trusting
	}
	return load.Dial(ctx, "tcp", addr, config)
}

// speaks opens connections that were asked something and have answered it as they should.
func (s *service) speaks(addr, request, want string) dialer {
	return func(ctx context.Context, _ load.Workload) (net.Conn, error) {
		conn, err := s.connect(ctx, addr)
		if err != nil {
			return nil, err
		}
		if err := greet(conn, request, want); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	}
}

func greet(conn net.Conn, request, want string) error {
	_ = conn.SetDeadline(time.Now().Add(startTimeout))
	if _, err := io.WriteString(conn, request+"\n"); err != nil {
		return err
	}
	answer := make([]byte, wire.MaxLine)
	n, err := conn.Read(answer)
	if err != nil {
		return err
	}
	if !bytes.HasPrefix(answer[:n], []byte(want)) {
		return fmt.Errorf("%q is answered by %q", request, answer[:n])
	}
	return conn.SetDeadline(time.Time{})
}
