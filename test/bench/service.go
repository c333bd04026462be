package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/test/testca"
)

// errMissing means that this machine lacks a program, or an earlier server an option.
// The report says so, and the run succeeds.
var errMissing = errors.New("skipped")

// A product is a server program.
type product struct {
	// program is the name of a peer's server, or "" for a program of this repository.
	program string
	// tool is the package from which go.mod builds the program. Without one, the program is in PATH.
	tool string
	// start starts the processes of a service, and waits until it serves.
	start func(context.Context, *service) error
	// connect opens a connection for the ordinary load generator.
	connect func(s *service, contended bool) (locker, error)
}

// A setup is a product in one configuration.
type setup struct {
	name string
	*product
	// options are lines of caddylock's global option "lock", arguments of Redis, or HAProxy's servers.
	options []string
	// replication is "" for a single node. A cluster has three, and "async", "sync" or "quorum".
	replication string
	// sites are the bodies of caddylock's HTTP sites.
	sites  []string
	useTLS bool
	// longLeases makes the ordinary generator ask for leases of 5 minutes instead of 30 seconds.
	longLeases bool
	// core is the number of the only core that the processes get from their start, or "".
	core string
	// before selects the server of -against.
	before bool
}

func (u setup) isPeer() bool { return u.program != "" }

func (u setup) nodes() int {
	if u.replication != "" {
		return 3
	}
	return 1
}

// A service is a running setup.
type service struct {
	setup
	executable, dir string
	certificate     *certificate // nil without TLS
	// addrs are the addresses for clients. siteAddrs are for the sites, with one to spare for TLS.
	addrs, siteAddrs []string
	// processes and addrs begin with the active node.
	processes []*process
	closers   []func()
	// clientOptions and etcdUser are the credentials for a service that needs some.
	clientOptions []client.Option
	etcdUser      string
	// cgroups are the directories of the processes' CPU quotas.
	cgroups []string
	// teamFile is the clients' environment file that "caddylock init" wrote, or "".
	teamFile string
}

// start starts a service. It runs until it is stopped, or the section ends.
func (s *suite) start(u setup) (*service, error) {
	executable, err := s.executableOf(u)
	if err != nil {
		return nil, err
	}
	v := &service{setup: u, executable: executable}
	if u.useTLS {
		v.certificate = s.certificate
	}

	dir, err := os.MkdirTemp(s.dir, "bench")
	if err != nil {
		return nil, err
	}
	v.dir = dir
	s.running = append(s.running, v)

	addrs, err := freeAddrs(u.nodes() + len(u.sites) + 1)
	if err != nil {
		return nil, err
	}
	v.addrs, v.siteAddrs = addrs[:u.nodes()], addrs[u.nodes():]

	err = u.start(s.ctx, v)
	if err != nil && u.before && strings.Contains(err.Error(), "adapting config") {
		err = fmt.Errorf("%w, because that server rejects the configuration", errMissing)
	}
	return v, err
}

// executableOf returns the program of a setup. A run with -against leaves the peers out.
func (s *suite) executableOf(u setup) (string, error) {
	switch {
	case u.before:
		return s.before, nil
	case !u.isPeer():
		return s.program, nil
	case s.against != "":
		return "", errUnsupported
	case u.tool != "":
		return output(s.ctx, filepath.Join(s.root, "test", "bench"), "go", "tool", "-n", u.tool)
	}

	path, err := exec.LookPath(u.program)
	if err != nil {
		return "", fmt.Errorf("%w, because %s is not in PATH", errMissing, u.program)
	}
	return path, nil
}

func (s *suite) stopServices() {
	for _, v := range s.running {
		v.stop()
	}
	s.running = nil
}

// run starts one of the service's processes.
func (v *service) run(cmd *exec.Cmd) error {
	if v.core != "" {
		confined := exec.Command("env", append([]string{"-u", "GOMAXPROCS", "taskset", "-c", v.core}, cmd.Args...)...)
		confined.Env, confined.Dir = cmd.Env, cmd.Dir
		cmd = confined
	}
	p, err := startProcess(v.dir, cmd)
	if err == nil {
		v.processes = append(v.processes, p)
	}
	return err
}

// startAgain replaces a process that has ended.
func (v *service) startAgain(index int) error {
	old := v.processes[index].Cmd
	p, err := startProcess(v.dir, &exec.Cmd{Path: old.Path, Args: old.Args, Env: old.Env})
	if err == nil {
		v.processes[index] = p
	}
	return err
}

func (v *service) active() *process { return v.processes[0] }

// closeLater makes disconnect call a client's Close.
func (v *service) closeLater(closeClient func() error) {
	v.closers = append(v.closers, func() { _ = closeClient() })
}

// disconnect closes the service's clients.
func (v *service) disconnect() {
	for _, closeClient := range slices.Backward(v.closers) {
		closeClient()
	}
	v.closers = nil
}

// stop ends the service and deletes its data. It may be called again.
func (v *service) stop() {
	v.disconnect()
	for _, p := range v.processes {
		p.kill()
	}
	for _, group := range v.cgroups {
		_ = os.Remove(group)
	}
	_ = os.RemoveAll(v.dir)
}

// cpuTime returns the sum over all nodes.
func (v *service) cpuTime() (sum time.Duration, err error) {
	for _, p := range v.processes {
		t, err := p.cpuTime()
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

// clientTLS returns the clients' TLS configuration, or nil.
func (v *service) clientTLS() *tls.Config {
	if v.certificate == nil {
		return nil
	}
	return &tls.Config{RootCAs: testca.Pool(v.certificate.ca), ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13}
}

// dial opens a connection, which disconnect closes.
func (v *service) dial(addr string) (*conn, error) {
	socket, err := net.DialTimeout("tcp", addr, patience)
	if err != nil {
		return nil, err
	}
	if config := v.clientTLS(); config != nil {
		socket = tls.Client(socket, config)
	}
	v.closeLater(socket.Close)
	return newConn(socket), nil
}

// awaitReply repeats a request on new connections until the active node's reply begins with want.
func (v *service) awaitReply(ctx context.Context, request, want string) error {
	return v.active().await(ctx, func(context.Context) error {
		c, err := v.dial(v.addrs[0])
		if err != nil {
			return err
		}
		defer c.Close()
		return c.ask(request, want)
	})
}

// certificate is the servers' TLS certificate for 127.0.0.1.
type certificate struct {
	ca                        *testca.CA
	caFile, certFile, keyFile string
}

func newCertificate(dir string) (*certificate, error) {
	c := &certificate{testca.New(), filepath.Join(dir, "ca.pem"), filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")}
	return c, errors.Join(testca.WriteRoots(c.caFile, c.ca), c.ca.IssueFiles("127.0.0.1", c.certFile, c.keyFile))
}
