// Lockserver runs one node without Caddy, for the tests of clients. It prints its
// address when it is ready, and exits when its standard input closes, so it cannot outlive a test.
// It stores no locks. build.sh builds it, and -h lists its flags.
package main

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/config"
	"github.com/caddylock/caddylock/test/testca"
	"github.com/caddylock/caddylock/test/testnode"
)

const loopback = "127.0.0.1"

// server holds the values of the flags.
type server struct {
	addr, tlsDir, accessToken string
	clientAuth                bool
	maxLease                  time.Duration
}

func main() {
	log.SetFlags(0)
	if err := run(os.Args[1:], os.Stdin, os.Stdout); err != nil {
		log.Fatal("lockserver: ", err)
	}
}

func run(args []string, stdin io.Reader, stdout io.Writer) error {
	var s server
	flags := flag.NewFlagSet("lockserver", flag.ExitOnError)
	flags.StringVar(&s.addr, "listen", loopback+":0", "listen at this `address`, which is host:port or unix/PATH")
	flags.StringVar(&s.tlsDir, "tls", "", "serve TLS for "+loopback+", and write ca.pem, client.pem and client.key to this `directory`")
	flags.BoolVar(&s.clientAuth, "client-auth", false, "require the client certificate")
	flags.StringVar(&s.accessToken, "access-token", "", "admit only clients with this `token`")
	flags.DurationVar(&s.maxLease, "max-lease", config.DefaultOptions().MaxLease, "reject longer leases")
	_ = flags.Parse(args) // It exits on an error.
	switch {
	case flags.NArg() > 0:
		return fmt.Errorf("unexpected argument %q", flags.Arg(0))
	case s.clientAuth && s.tlsDir == "":
		return errors.New("-client-auth needs -tls")
	case s.accessToken != "" && !wire.IsAccessToken(s.accessToken):
		return fmt.Errorf("-access-token needs %d to %d visible characters", wire.MinAccessToken, wire.MaxAccessToken)
	}
	return s.serve(stdin, stdout)
}

func (s server) serve(stdin io.Reader, stdout io.Writer) error {
	listener, err := s.listen()
	if err != nil {
		return err
	}
	defer func() { _ = listener.Close() }()
	node := replication.NewNode()
	if err := node.Start(context.Background(), testnode.Settings(s.options())); err != nil {
		return err
	}
	defer node.Kill()

	addr := listener.Addr().String()
	if listener.Addr().Network() == "unix" {
		addr = "unix/" + addr
	}
	if _, err := fmt.Fprintln(stdout, addr); err != nil {
		return err
	}
	ended := make(chan error, 2)
	go func() { ended <- testnode.Serve(node, listener) }()
	go func() {
		_, err := io.Copy(io.Discard, stdin)
		ended <- err
	}()
	return <-ended
}

func (s server) options() config.Options {
	options := config.DefaultOptions()
	options.MaxLease = s.maxLease
	if s.accessToken != "" {
		options.Access = access.NewRules(nil, []access.Client{{
			Name:   "test",
			Tokens: []access.TokenHash{sha256.Sum256([]byte(s.accessToken))},
			Grants: []access.Grant{{Right: access.Acquire | access.Release | access.Query, Prefix: true}},
		}})
	}
	return options
}

func (s server) listen() (net.Listener, error) {
	network := "tcp"
	addr, isPath := strings.CutPrefix(s.addr, "unix/")
	if isPath {
		network = "unix"
	}
	if s.tlsDir == "" {
		return net.Listen(network, addr)
	}
	ca := testca.New()
	err := errors.Join(
		os.MkdirAll(s.tlsDir, 0o700),
		testca.WriteRoots(filepath.Join(s.tlsDir, "ca.pem"), ca),
		ca.IssueFiles(loopback, filepath.Join(s.tlsDir, "client.pem"), filepath.Join(s.tlsDir, "client.key")))
	if err != nil {
		return nil, err
	}
	secure := &tls.Config{Certificates: []tls.Certificate{ca.Issue(loopback)}, MinVersion: tls.VersionTLS12}
	if s.clientAuth {
		secure.ClientAuth, secure.ClientCAs = tls.RequireAndVerifyClientCert, testca.Pool(ca)
	}
	return tls.Listen(network, addr, secure)
}
