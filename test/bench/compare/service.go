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

	"github.com/caddylock/caddylock/internal/load"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/bench/internal/procstat"
)

// lease is longer than any measurement.
const lease = 10 * time.Minute

// setting is the setup that the services of one comparison share.
type setting struct {
	// certificate enables TLS unless it is nil.
	certificate *certificate
	// standbys is the number of replicas.
	standbys int
	// sync reports whether replies wait for the replicas.
	sync bool
	// cores is the GOMAXPROCS of caddylock and the echo server, or 0 for the default.
	cores int
}

// dialer opens a connection that speaks the lock protocol. It makes one round trip first, so that
// connecting is not measured.
type dialer func(ctx context.Context, w load.Workload) (net.Conn, error)

// service is a running server or cluster.
type service struct {
	setting
	dir string
	// journal and quorum configure caddylock. dataDir replaces dir as the parent of its data.
	journal, dataDir string
	quorum           bool
	// cpuList is the argument for taskset, or "" for all cores.
	cpuList string
	// addrs holds the addresses that clients connect to.
	addrs []string
	// processes holds the nodes, the active one first.
	processes []*process
	dial      dialer
	// readGrant is for load.Config.
	readGrant func(text []byte) (token []byte, ok bool)
	// data holds the nodes' data directories.
	data []string
	// closers close the service's clients.
	closers []func()
}

// run starts one more process.
func (s *service) run(env []string, program string, args ...string) error {
	if s.cpuList != "" {
		program, args = "taskset", append([]string{"--cpu-list", s.cpuList, program}, args...)
	}
	p, err := startProcess(s.dir, env, program, args...)
	if err == nil {
		s.processes = append(s.processes, p)
	}
	return err
}

// runSelf starts this program as a server in the given role.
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

// awaitDial waits until the service accepts a connection.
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
	for _, dir := range s.data {
		_ = os.RemoveAll(dir)
	}
}

// cpu returns the total CPU time of the processes.
func (s *service) cpu() (total time.Duration, err error) {
	for _, p := range s.processes {
		taken, err := procstat.CPUTime(p.cmd.Process.Pid)
		if err != nil {
			return 0, err
		}
		total += taken
	}
	return total, nil
}

// sample is the result of one slice.
type sample struct {
	load.Result
	cpu time.Duration // of the service
	// sinceDue has the latencies of a paced load.
	sinceDue *load.Histogram
}

// cpuPerPair returns microseconds of server CPU time per pair.
func (s *sample) cpuPerPair() float64 { return s.cpu.Seconds() * 1e6 / float64(s.Pairs) }

// fairness returns the ratio of the most to the fewest grants of any client.
func (s *sample) fairness() float64 { return float64(s.Most) / float64(s.Fewest) }

// timed calls run, and measures its duration and the service's CPU time.
func (s *service) timed(run func() (pairs int64, err error)) (*sample, error) {
	before, err := s.cpu()
	if err != nil {
		return nil, err
	}
	start := time.Now()
	pairs, err := run()
	if err != nil {
		return nil, err
	}
	result := load.Result{Pairs: pairs, Elapsed: time.Since(start)}
	after, err := s.cpu()
	return &sample{Result: result, cpu: after - before}, err
}

// measure runs a workload on the service for d.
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
			before, err = s.cpu() // The reading after the last dial is the baseline.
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
	if s.certificate != nil {
		config = s.certificate.clientConfig
	}
	return load.Dial(ctx, "tcp", addr, config)
}

// checkedDialer returns a dialer that sends request and expects a reply that starts with want.
func (s *service) checkedDialer(addr, request, want string) dialer {
	return func(ctx context.Context, _ load.Workload) (net.Conn, error) {
		conn, err := s.connect(ctx, addr)
		if err != nil {
			return nil, err
		}
		if err := roundTrip(conn, request, want); err != nil {
			conn.Close()
			return nil, err
		}
		return conn, nil
	}
}

func roundTrip(conn net.Conn, request, want string) error {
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
		return fmt.Errorf("sent %q, got %q, want prefix %q", request, answer[:n], want)
	}
	return conn.SetDeadline(time.Time{})
}
