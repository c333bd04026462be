//go:build unix

package conformance

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/ports"
)

// The access tokens of the clients and of the rival.
var clientToken, rivalToken = rand.Text(), rand.Text()

// setup holds the arguments of the server step.
type setup struct {
	nodes                      int
	separate, unix, clientAuth bool
	// intermediate reports whether the CA of the certificates is signed by another one.
	intermediate bool
	// certified is the name in the nodes' certificate, or empty without TLS.
	certified string
	options   replication.Options
}

func parseSetup(args []string) (s setup, err error) {
	s.options = replication.DefaultOptions()
	o := &s.options
	o.Sync, o.FailbackDelay = true, time.Hour
	o.FailureTimeout = 20 * time.Second // A busy machine must not cause a failover.
	flags := flag.NewFlagSet("server", flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.IntVar(&s.nodes, "nodes", 1, "")
	flags.BoolVar(&s.separate, "separate", false, "")
	flags.BoolVar(&s.unix, "unix", false, "")
	flags.BoolVar(&s.clientAuth, "client-auth", false, "")
	flags.BoolVar(&s.intermediate, "intermediate", false, "")
	flags.StringVar(&s.certified, "tls", "", "")
	keys, rights := flags.String("rules", "", ""), flags.String("rights", "acquire,release,query", "")
	for name, n := range map[string]*int{
		"max-keys": &o.MaxKeys, "max-waiters-per-key": &o.MaxWaitersPerKey, "max-connections": &o.MaxConnections,
	} {
		flags.IntVar(n, name, *n, "")
	}
	for name, d := range map[string]*time.Duration{
		"max-lease": &o.MaxLease, "max-connection-age": &o.MaxConnectionAge, "client-timeout": &o.ClientTimeout,
		"reconnect-grace": &o.ReconnectGrace, "failure-timeout": &o.FailureTimeout,
	} {
		flags.DurationVar(d, name, *d, "")
	}
	for _, arg := range args {
		if arg == "tls" {
			arg = "tls=127.0.0.1"
		}
		err = cmp.Or(err, flags.Parse([]string{"-" + arg}))
	}
	if s.nodes < 1 {
		err = cmp.Or(err, errors.New("nodes must be at least 1"))
	}
	if err == nil && *keys != "" {
		o.Access, err = rules(*keys, *rights)
	}
	return s, err
}

func rules(keys, rights string) (*access.Rules, error) {
	var grant access.Grant
	grant.Key, grant.Prefix = strings.CutSuffix(keys, "*")
	for name := range strings.SplitSeq(rights, ",") {
		right, ok := map[string]access.Right{"acquire": access.Acquire, "release": access.Release, "query": access.Query}[name]
		if !ok {
			return nil, fmt.Errorf("%q is not a right", name)
		}
		grant.Right |= right
	}
	return access.NewRules(nil, []access.Client{identity("client", clientToken, grant), rivalIdentity}), nil
}

var rivalIdentity = identity("rival", rivalToken, access.Grant{Right: access.Acquire | access.Release | access.Query, Prefix: true})

func identity(name, token string, grant access.Grant) access.Client {
	return access.Client{Name: name, Tokens: []access.TokenHash{sha256.Sum256([]byte(token))}, Grants: []access.Grant{grant}}
}

func (p *play) server(s step) error {
	if p.nodes != nil {
		return errors.New("server must be the first step")
	}
	setup, err := parseSetup(s.Args)
	if err != nil {
		return err
	}
	p.dir = ports.SocketDir(p.t)
	p.setup = setup
	config, err := p.writeCredentials()
	if err != nil {
		return err
	}
	p.addNodes(setup, config)
	for _, n := range p.nodes {
		if err := p.start(n); err != nil {
			return err
		}
	}
	return p.handoff(p.nodes[0]) // On a busy machine, another node may have become active.
}

func (p *play) addNodes(s setup, config *tls.Config) {
	addrs, secrets := make([]string, s.nodes), []string{rand.Text() + rand.Text()}
	dial := func(_ context.Context, addr string) (net.Conn, error) {
		return p.nodes[slices.Index(addrs, addr)].dial()
	}
	for i := range addrs {
		n := &node{number: i + 1, tls: config, addr: fmt.Sprintf("unix/%s/%d.sock", p.dir, i+1)}
		if !s.unix {
			n.addr = ports.Free(p.t)
			_, p.vars[fmt.Sprint("port", n.number)], _ = strings.Cut(n.addr, ":")
		}
		n.settings = replication.Settings{Options: s.options, Storage: new(memstorage.Storage), Log: zap.NewNop()}
		if s.nodes > 1 && !s.separate {
			n.settings.Cluster = replication.Cluster{Advertise: n.addr, Peers: addrs, Secrets: secrets, Dial: dial}
		}
		addrs[i], p.vars[fmt.Sprint("addr", n.number)] = n.addr, n.addr
		p.nodes = append(p.nodes, n)
	}
	p.vars["addrs"], p.vars["dead"], p.vars["secret"] = strings.Join(addrs, ","), ports.Free(p.t), clientToken
}
