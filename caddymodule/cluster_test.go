package caddymodule

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestClusterCaddyfileErrors(t *testing.T) {
	t.Parallel()
	const peerTLSOptions = "write one of trust_pool, server_name, client_auth"
	for _, c := range []struct{ options, want string }{
		{"advertise", "lock option advertise has no value; write host:port, such as 'advertise lock-a.example.com:7301'"},
		{`advertise ""`, "lock option advertise cannot be ''; write host:port, such as 'advertise lock-a.example.com:7301', or leave it out"},
		{"advertise a:1 b:2", "lock option advertise takes one value, but also has 'b:2'; write one"},
		{"advertise a:1\nadvertise b:2", "lock has the option advertise twice; write it once"},
		{"peers", "lock option peers has no value; write the host:port of every node, such as 'peers lock-a.example.com:7301 lock-b.example.com:7301'"},
		{"peers {\na:1\n}", "lock option peers has no value; "},
		{"peers a:1 {\nb:1\n}", "lock option peers takes no block; write 'peers lock-a.example.com:7301 lock-b.example.com:7301'"},
		{"secret", "lock option secret has no value; write the secret that all peers share, such as 'secret {env.LOCK_SECRET}'"},
		{"secret {env.OLD}\nhush-hush-hush-hush", "lock has a line after secret that does not start with an option; write all values of secret on one line, or repeat secret before each"},
		{"secret {env.OLD}\ninsecure_peer", "lock has no option 'insecure_peer'; write one of "},
		{"secret hush {\nx\n}", "lock option secret takes no block; write 'secret {env.LOCK_SECRET}'"},
		{"replication", "lock option replication has no value; write async, sync or quorum, such as 'replication async'"},
		{"replication raft", "lock option replication cannot be 'raft'; write async, sync or quorum, such as 'replication async', or leave it out"},
		{"heartbeat 0s", "lock option heartbeat cannot be '0s'; write a duration above 0, such as 'heartbeat 250ms', or leave it out"},
		{"failure_timeout 2", "lock option failure_timeout cannot be '2': it needs a unit: write 2s for seconds"},
		{"failback_delay", "lock option failback_delay has no value; write a duration above 0, such as 'failback_delay 5s'"},
		{"insecure_peers yes", "lock option insecure_peers takes no value, but has 'yes'; write it alone, or leave it out"},
		{"insecure_peers {\nx\n}", "lock option insecure_peers takes no block; write 'insecure_peers'"},
		{"peer_tls on", "lock option peer_tls takes no arguments, but has 'on'; put its options inside a block, { … }"},
		{"peer_tls\npeer_tls", "lock has the option peer_tls twice; write it once"},
		{"peer_tls {\ninsecure_skip_verify\n}", "lock option peer_tls has no option 'insecure_skip_verify'; " + peerTLSOptions},
		{"peer_tls {\nserver_name\n}", "lock option peer_tls option server_name has no value; write a name, such as 'server_name lock.example.com'"},
		{"peer_tls {\ntrust_pool\n}", "lock option peer_tls option trust_pool has no value; name the source of the CA certificates, such as 'trust_pool file /etc/caddy/peers-ca.pem'"},
		{"peer_tls {\ntrust_pool file\n}", "lock option peer_tls option trust_pool is invalid; write it like 'trust_pool file /etc/caddy/peers-ca.pem': no certificates specified"},
		{"peer_tls {\ntrust_pool ca.pem\n}", "lock option peer_tls option trust_pool is invalid; write it like 'trust_pool file /etc/caddy/peers-ca.pem': getting module named 'tls.ca_pool.source.ca.pem'"},
		{"peer_tls {\nclient_auth\n}", "lock option peer_tls option client_auth has 0 values; name a certificate file and its key file, such as 'client_auth /etc/caddy/lock-a.pem /etc/caddy/lock-a-key.pem', or the name of a certificate that Caddy manages"},
		{"peer_tls {\nclient_auth a b c\n}", "lock option peer_tls option client_auth has 3 values; "},
	} {
		_, err := adapt(appConfig(c.options))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("adapting\n%s\nerror: %v\nwant:  %s", c.options, err, c.want)
		}
		if err != nil && strings.Contains(err.Error(), "hush") {
			t.Errorf("adapting\n%s\nshows the secret: %v", c.options, err)
		}
	}
}

func TestClusterOptionsWithoutPeersLogWarning(t *testing.T) {
	freshDirs(t)
	const secret = "secret " + secretText
	for options, warned := range map[string]bool{
		"advertise 127.0.0.1:7301\n" + secret:                       true,
		"advertise 127.0.0.1:7301\npeers 127.0.0.1:7301\n" + secret: true,
		secret:             true,
		"replication sync": true,
		"insecure_peers":   true,
		"advertise 127.0.0.1:7301\npeers 127.0.0.1:7301 127.0.0.1:7302\n" + secret: false,
		"replication async": false,
		"max_lease 1h":      false,
	} {
		log, err := validateWithLog(t, "{\nlock {\n"+options+"\n}\n"+layer4Block("127.0.0.1:7301")+"}\n")
		if err != nil || strings.Contains(log, `"event":"no-peers"`) != warned {
			t.Errorf("%s: %v, want a warning: %t, with the log\n%s", options, err, warned, log)
		}
	}
}

const (
	secretText  = "a-secret-of-24-bytes-or-"
	shortSecret = "hush!"
)

// clusterOptions returns the app's JSON for a cluster.
func clusterOptions(advertise string, peers []string, more string) string {
	list, _ := json.Marshal(peers)
	return fmt.Sprintf(`{"advertise": %q, "peers": %s, "secret": [%q]%s}`, advertise, list, secretText, more)
}

func TestClusterValidationErrors(t *testing.T) {
	freshDirs(t)
	t.Setenv("LOCK_TEST_EMPTY", "")
	t.Setenv("LOCK_TEST_SHORT", shortSecret)
	t.Setenv("LOCK_TEST_TWO", "127.0.0.1:1 127.0.0.1:2")
	const a, b = "127.0.0.1:7301", "127.0.0.1:7302"
	pair := []string{a, b}
	two := func(more string) string { return clusterOptions(a, pair, more) }
	addr := func(wrong string) string { return clusterOptions(a, []string{a, wrong}, "") }
	var many []string
	for i := range 17 {
		many = append(many, fmt.Sprintf("127.0.0.1:%d", 1+i))
	}
	emptyPool := writePEM(t, "PRIVATE KEY", nil)
	for _, c := range []struct{ options, want string }{
		{clusterOptions("127.0.0.1:9", pair, ""), "advertise is 127.0.0.1:9, which is not among peers; write this node's address exactly as peers lists it"},
		{clusterOptions("", pair, ""), "advertise is missing; write this node's address from the list of peers"},
		{clusterOptions("{env.LOCK_TEST_TWO}", pair, ""), "advertise has 2 addresses; write only this node's address"},
		{`{"advertise": "` + a + `", "peers": ["` + a + `", "` + b + `"]}`, "secret is missing; write one that all peers share, such as 'secret {env.LOCK_SECRET}'"},
		{clusterOptions(a, []string{a, b, a}, ""), "peers lists 127.0.0.1:7301 twice; write it once"},
		{clusterOptions("localhost:1", []string{"localhost:1", "LocalHost:1"}, ""), "peers lists localhost:1 and LocalHost:1, which are the same address; write it once"},
		{clusterOptions(many[0], many, ""), "peers lists 17 nodes; write at most 16"},
		{addr("::1:7301"), `peers: address "::1:7301": write host:port, with an IPv6 address in brackets, as [::1]:7301`},
		{addr(":7301"), `peers: address ":7301": there is no host before the port; write host:port`},
		{addr("lock-b:7301-7303"), `peers: address "lock-b:7301-7303": the port is a range`},
		{addr("lock-b:0"), `peers: address "lock-b:0": the port is not a number from 1 to 65535`},
		{addr("unix//run/lock.sock"), `peers: address "unix//run/lock.sock" is a local socket; write host:port`},
		{addr("0.0.0.0:7301"), `peers: address "0.0.0.0:7301" is a wildcard address; write host:port`},
		{addr("[fe80::1%eth0]:7301"), "names a local interface; write host:port"},
		{addr("lock_b 7301"), `peers: address "7301": a port needs its host; write host:7301`},
		{addr("löck:7301"), `peers: address "löck:7301": the character ö (U+00F6) cannot be in an address`},
		{addr(" "), `peers: address " " is empty; write host:port`},
		{addr("lock-b:7301,"), "there is no address on one side of a comma; write one there, or leave the comma out"},
		{clusterOptions("unix/x", pair, ""), `advertise: address "unix/x" is a local socket`},
		{addr("10.0.0.2:7301"), "the option insecure_peers or peer_tls is missing: nodes on several machines (127.0.0.1:7301 10.0.0.2:7301) need one of them; add insecure_peers to reach 10.0.0.2:7301 unencrypted, if "},
		{clusterOptions("10.0.0.1:7301", []string{"10.0.0.1:7301", "10.0.0.2:7301"}, ""), "add insecure_peers to reach 10.0.0.2:7301 unencrypted"},
		{addr("lock-b.example.com"), "the option insecure_peers or peer_tls is missing"},
		{two(`, "peer_tls": {}, "insecure_peers": true`), "peer_tls and insecure_peers contradict each other; remove insecure_peers"},
		{`{"secret": ["` + shortSecret + `"]}`, "secret number 1 is 5 bytes long; use at least 16, such as the output of 'openssl rand -base64 24'"},
		{`{"secret": ["` + secretText + `", "{env.LOCK_TEST_SHORT}"]}`, "secret number 2 is 5 bytes long; use at least 16"},
		{`{"secret": ["{env.LOCK_TEST_EMPTY}"]}`, "secret has {env.LOCK_TEST_EMPTY}, which is empty; set it in caddy's environment"},
		{`{"secret": ["{env.LOCK_TEST_NONE}"]}`, "secret has {env.LOCK_TEST_NONE}, which is empty"},
		{`{"secret": ["a {hush!} b"]}`, `secret has an unknown placeholder; use one such as {env.NAME}, or \{ for a literal brace`},
		{addr("{env.LOCK_TEST_EMPTY}:7301"), "peers has {env.LOCK_TEST_EMPTY}, which is empty"},
		{clusterOptions("{env.LOCK_TEST_EMPTY}", pair, ""), "advertise has {env.LOCK_TEST_EMPTY}, which is empty"},
		{`{"replication": "raft"}`, "replication is 'raft'; write async, sync or quorum"},
		{`{"heartbeat": "1ms"}`, "heartbeat is 1ms; write a duration from 5ms to 1m"},
		{`{"heartbeat": "1s", "failure_timeout": "1999ms"}`, "failure_timeout is 1.999s, less than two heartbeats of 1s; write at least 2s, or a shorter heartbeat"},
		{`{"failback_delay": "2h"}`, "failback_delay is 2h; write a duration from 0s to 1h"},
		{two(`, "peer_tls": {"insecure_skip_verify": true}`), `unknown field "insecure_skip_verify"`},
		{two(`, "peer_tls": {"client_certificate_file": "a.pem"}`), "peer_tls: client_certificate_file specified without client_certificate_key_file"},
		{two(`, "peer_tls": {"client_certificate_file": "/none.pem", "client_certificate_key_file": "/none.key"}`), "peer_tls: loading client certificate key pair: open /none.pem"},
		{two(`, "peer_tls": {"client_certificate_file": "a", "client_certificate_automate": "b"}`), "peer_tls names both a client certificate file and a managed certificate; use only one"},
		{two(`, "peer_tls": {"trust_pool": {"provider": "file", "pem_files": ["/none.pem"]}}`), "peer_tls: failed to load ca module"},
		{two(`, "peer_tls": {"trust_pool": {"provider": "file", "pem_files": ["` + emptyPool + `"]}}`), "peer_tls has a trust_pool without a certificate"},
	} {
		err := validate(fmt.Appendf(nil, `{"apps": {"lock": %s}}`, c.options))
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("validating %s\nerror: %v\nwant:  %s", c.options, err, c.want)
		}
		if err != nil && (strings.Contains(err.Error(), secretText) || strings.Contains(err.Error(), shortSecret)) {
			t.Errorf("validating %s\nshows a secret: %v", c.options, err)
		}
	}
	if n, exists := hosts.References(nodeName); exists {
		t.Errorf("rejected configurations left %d references to the host", n)
	}
}

func mustResolveCluster(t *testing.T, a *App) replication.Cluster {
	t.Helper()
	c, err := a.resolveCluster(caddy.NewReplacer())
	must(t, err)
	return c
}

func TestClusterPlaceholdersAreExpanded(t *testing.T) {
	file := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(file, []byte("the-secret-of-a-file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("LOCK_TEST_HOST", "127.0.0.1")
	t.Setenv("LOCK_TEST_PEERS", "localhost:1 [::1]:2")
	t.Setenv("LOCK_TEST_SECRET", secretText)
	c := mustResolveCluster(t, &App{
		Advertise: "{env.LOCK_TEST_HOST}:7301",
		Peers:     []string{"{env.LOCK_TEST_PEERS}", "127.0.0.1:7301"},
		Secret:    []string{"{env.LOCK_TEST_SECRET}", "{file." + file + "}", `with-a-\{brace\}-in-it`},
	})
	if c.Advertise != "127.0.0.1:7301" {
		t.Errorf("advertise is %q, want 127.0.0.1:7301", c.Advertise)
	}
	if want := []string{"localhost:1", "[::1]:2", "127.0.0.1:7301"}; !slices.Equal(c.Peers, want) {
		t.Errorf("peers are %q, want %q", c.Peers, want)
	}
	if want := []string{secretText, "the-secret-of-a-file", "with-a-{brace}-in-it"}; !slices.Equal(c.Secrets, want) {
		t.Errorf("secrets are %q, want %q", c.Secrets, want)
	}
}

func TestClusterOptionsAreNormalized(t *testing.T) {
	want := mustResolveCluster(t, adaptApp(t, "advertise a.test:7301\npeers a.test:7301 b.test:7301\nsecret "+secretText+"\ninsecure_peers"))
	t.Setenv("LOCK_TEST_SECRET", secretText+"\r\n")
	t.Setenv("LOCK_TEST_LINE", "export LOCK_SECRET='"+secretText+"'")
	t.Setenv("LOCK_TEST_PEERS", "a.test, b.test")
	for _, options := range []string{
		"advertise a.test\npeers a.test:7301,b.test:7301\nsecret {env.LOCK_TEST_SECRET}",
		"advertise A.test:7301\npeers a.test:7301, b.test:7301\nsecret “" + secretText + "”",
		"advertise tcp://a.test\npeers {env.LOCK_TEST_PEERS}\nsecret {env.LOCK_TEST_LINE}",
		"advertise a.test:7301\r\npeers \"a.test:7301; b.test:7301\"\r\nsecret " + secretText + ", another-" + secretText + "\r\n",
		"advertise\u00a0a.test:７301\n\u200bpeers a.test:7301 b.test:7301\nsecret \"" + secretText + " \"",
	} {
		got := mustResolveCluster(t, adaptApp(t, options+"\ninsecure_peers"))
		if got.Advertise != want.Advertise || !slices.Equal(got.Peers, want.Peers) || got.Secrets[0] != want.Secrets[0] {
			t.Errorf("%s\ngot advertise %q, peers %q and %d secrets (first matches: %t), want the canonical cluster", options, got.Advertise, got.Peers, len(got.Secrets), got.Secrets[0] == want.Secrets[0])
		}
	}
}

func TestMinimalClustersAreValid(t *testing.T) {
	t.Parallel()
	secret := []string{secretText}
	far := []string{"lock-a.example.com:7301", "10.0.0.2:7301"}
	for what, c := range map[string]struct {
		app   *App
		peers []string
	}{
		"none":                              {&App{}, nil},
		"a lone node with a name":           {&App{Advertise: far[0]}, far[:1]},
		"a lone node that lists itself":     {&App{Advertise: far[0], Peers: far[:1]}, far[:1]},
		"one machine":                       {&App{Advertise: "[::1]:1", Peers: []string{"localhost:1", "[::1]:1", "127.9.9.9:1"}, Secret: secret}, []string{"localhost:1", "[::1]:1", "127.9.9.9:1"}},
		"machines with TLS":                 {&App{Advertise: far[0], Peers: far, Secret: secret, PeerTLS: &PeerTLS{}}, far},
		"machines that may be insecure":     {&App{Advertise: far[0], Peers: far, Secret: secret, InsecurePeers: true}, far},
		"a lone node that may get peers":    {&App{PeerTLS: &PeerTLS{}, Secret: secret}, nil},
		"names with dashes and underscores": {&App{Advertise: "lock_a-1.internal.:7301"}, []string{"lock_a-1.internal.:7301"}},
	} {
		if got := mustResolveCluster(t, c.app); !slices.Equal(got.Peers, c.peers) {
			t.Errorf("%s: peers are %q, want %q", what, got.Peers, c.peers)
		}
	}
}

// nodeEnv returns the current settings of this process's node.
func nodeEnv(t *testing.T) replication.Settings {
	t.Helper()
	h := currentHost()
	if h == nil {
		t.Fatal("there is no host")
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.nodeSettings(h.apps)
}

func TestReloadAppliesClusterOptions(t *testing.T) {
	addr := ports.Free(t)
	t.Setenv("LOCK_TEST_SECRET", secretText)
	run(t, plainConfig(addr, ""))
	s := nodetest.Dial(t, addr)
	token := s.Acquire("3600", "k")
	for _, c := range []struct {
		options string
		ok      func(replication.Settings) bool
	}{
		{"replication sync", func(e replication.Settings) bool { return e.Options.Sync }},
		{"replication async", func(e replication.Settings) bool { return !e.Options.Sync }},
		{"heartbeat 50ms", func(e replication.Settings) bool { return e.Options.Heartbeat == 50*time.Millisecond }},
		{"failure_timeout 3s", func(e replication.Settings) bool {
			return e.Options.FailureTimeout == 3*time.Second && e.Options.Heartbeat == 250*time.Millisecond
		}},
		{"failback_delay 1m", func(e replication.Settings) bool { return e.Options.FailbackDelay == time.Minute }},
		{"secret {env.LOCK_TEST_SECRET}", func(e replication.Settings) bool { return slices.Equal(e.Cluster.Secrets, []string{secretText}) }},
		{"advertise " + addr, func(e replication.Settings) bool {
			return e.Cluster.Advertise == addr && slices.Equal(e.Cluster.Peers, []string{addr})
		}},
		{"", func(e replication.Settings) bool { return e.Cluster.Advertise == "" && len(e.Cluster.Peers) == 0 }},
	} {
		mustLoad(t, plainConfig(addr, c.options))
		if !c.ok(nodeEnv(t)) {
			t.Errorf("the reload did not apply '%s'", c.options)
		}
		s.ExpectHolder(token, "k")
	}
}

// A joining node must wait until the lone node lists it, or both would grant the same keys.
func TestLoneNodeRejectsUnknownPeer(t *testing.T) {
	addr := ports.Free(t)
	run(t, plainConfig(addr, ""))
	random := strings.Repeat("0f", 16)
	s := nodetest.Dial(t, addr)
	s.Expect(fmt.Sprintf("PEER 1-1 127.0.0.1:1 %s %s %s", addr, random, random), "PEER refused unknown-node")
	s.ExpectClosed()
	wantLocks(nodetest.Dial(t, addr))
}
