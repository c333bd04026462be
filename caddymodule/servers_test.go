package caddymodule

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/mholt/caddy-l4/layer4"

	"github.com/caddylock/caddylock/caddymodule/internal/listeners"
	"github.com/caddylock/caddylock/test/poll"
)

// layer4Block returns a global option that serves locks at addr.
func layer4Block(addr string) string {
	return fmt.Sprintf("layer4 {\n%s {\nroute {\nlock\n}\n}\n}\n", addr)
}

// The kernel would split the connections between two servers at one address.
func TestConflictingAddressesAreRejected(t *testing.T) {
	freshDirs(t)
	const advice = "either of them; use another port for locks"
	const site = "www.example.com {\n}\n"
	for _, c := range []struct {
		what, config string
		want         []string
	}{
		{"HTTPS", "{\n" + layer4Block(":443") + "}\n" + site, []string{"locks are served at :443", "the web server srv0 listens at :443", advice}},
		{"HTTPS in another spelling", "{\n" + layer4Block("0.0.0.0:443") + "}\n" + site, []string{"0.0.0.0:443", "the web server srv0 listens at :443"}},
		{"HTTPS in a range", "{\n" + layer4Block(":440-450") + "}\n" + site, []string{":440-450", "srv0 listens at :443"}},
		{"HTTPS at another port", "{\nhttps_port 8443\n" + layer4Block(":8443") + "}\n" + site, []string{"srv0 listens at :8443", advice}},
		{"HTTPS at one address", "{\n" + layer4Block("127.0.0.1:443") + "}\n" + site[:len(site)-2] + "bind localhost\n}\n", []string{"127.0.0.1:443", "localhost:443"}},
		{"redirects", "{\n" + layer4Block(":80") + "}\n" + site, []string{"locks are served at :80", "redirect from HTTP to HTTPS", advice}},
		{"redirects at another port", "{\nhttp_port 8080\n" + layer4Block(":8080") + "}\n" + site, []string{"locks are served at :8080", "redirect from HTTP to HTTPS"}},
		{"the default admin endpoint", "{\n" + layer4Block("127.0.0.1:2019") + "}\n", []string{"127.0.0.1:2019", "the admin endpoint listens at localhost:2019"}},
		{"the admin endpoint of this machine", "{\n" + layer4Block(":2019") + "}\n", []string{":2019", "the admin endpoint listens at localhost:2019"}},
		{"another admin endpoint", "{\nadmin :9999\n" + layer4Block(":9999") + "}\n", []string{"the admin endpoint listens at :9999"}},
		{"an admin endpoint on a Unix socket", "{\nadmin unix//run/x.sock\n" + layer4Block("unix//run/x.sock|0200") + "}\n", []string{"the admin endpoint listens at unix//run/x.sock"}},
		{"another protocol", "{\n" + layer4Block(":7301") + "layer4 {\n:7301 {\nroute {\necho\n}\n}\n}\n}\n", []string{"the layer4 server srv1", "one server with a route for each"}},
		{"locks with TLS", "{\n" + layer4Block(":7301") + "layer4 {\n:7301 {\nroute {\ntls\nlock\n}\n}\n}\n}\n", []string{"locks are served at :7301", "listens at :7301"}},
	} {
		_, err := validateWithLog(t, c.config)
		if err != nil && strings.Contains(err.Error(), "beside-https") {
			t.Errorf("locks beside %s: %v, want no advice to share a site's port", c.what, err)
		}
		for _, want := range c.want {
			if err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("locks beside %s: %v, want %q", c.what, err, want)
			}
		}
	}
	for name, config := range map[string]string{
		"HTTPS":     `{"apps": {%s, "http": {"servers": {"web": {"listen": [":443"]}}}}}`,
		"the admin": `{"admin": {"listen": ":443"}, "apps": {%s}}`,
	} {
		locks := `"layer4": {"servers": {"locks": {"listen": [":443"], "routes": [{"handle": [{"handler": "subroute", "routes": [{"handle": [{"handler": "lock"}]}]}]}]}}}`
		if err := validate(fmt.Appendf(nil, config, locks)); err == nil || !strings.Contains(err.Error(), "locks are served at :443 by the layer4 server locks") {
			t.Errorf("locks beside %s in JSON: %v", name, err)
		}
	}
}

func TestNonConflictingAddressesAreAccepted(t *testing.T) {
	freshDirs(t)
	const site = "www.example.com {\n}\n"
	for what, config := range map[string]string{
		"another port":                "{\n" + layer4Block(":7301") + "}\n" + site,
		"an address of its own":       "{\n" + layer4Block("127.0.0.1:443") + "}\n" + site,
		"another address":             "{\n" + layer4Block("127.0.0.1:7301") + "layer4 {\n127.0.0.2:7301 {\nroute {\necho\n}\n}\n}\n}\n",
		"TLS for other machines only": "{\n" + layer4Block("127.0.0.1:7301") + "layer4 {\n:7301 {\nroute {\ntls\nlock\n}\n}\n}\n}\n",
		"the same twice":              "{\n" + layer4Block(":7301") + layer4Block(":7301") + "}\n",
		"HTTP/3, which has UDP":       "{\nservers {\nprotocols h3\n}\nauto_https disable_redirects\n" + layer4Block(":443") + "}\n" + site,
		"no admin endpoint":           "{\nadmin off\n" + layer4Block(":2019") + "}\n",
		"a socket for the admin":      "{\nadmin unix//run/x.sock\n" + layer4Block(":2019") + "}\n",
		"no redirects":                "{\nauto_https disable_redirects\n" + layer4Block(":80") + "}\n" + site,
		"ports that the system picks": "{\n" + layer4Block("127.0.0.1:0") + "layer4 {\n127.0.0.1:0 {\nroute {\necho\n}\n}\n}\n}\n",
		"one port by a wrapper":       configFile(t, "../packaging/caddyfiles/beside-https.caddyfile"),
	} {
		if _, err := validateWithLog(t, config); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// The system would pick a new port at every start.
func TestAddressWithoutPortIsRejected(t *testing.T) {
	freshDirs(t)
	t.Setenv("LOCK_PORT", "")
	for listen, instead := range map[string]string{
		"127.0.0.1":        "127.0.0.1:7301",
		"{$LOCK_HOST}:":    ":7301",
		":{$LOCK_PORT}":    ":7301",
		":{env.LOCK_PORT}": ":7301",
		"[::1]":            "[::1]:7301",
		"tcp/localhost":    "tcp/localhost:7301",
		"7302":             ":7302",
	} {
		if _, err := validateWithLog(t, "{\n"+layer4Block(listen)+"}\n"); err == nil || !strings.Contains(err.Error(), "has no port (or a variable for it is empty); write '"+instead+"'") {
			t.Errorf("locks at %s: %v, want the advice to write %s", listen, err, instead)
		}
	}
	if log, err := validateWithLog(t, "{\n"+layer4Block("127.0.0.1:0")+"}\n"); err != nil || !strings.Contains(log, "on a random port") {
		t.Errorf("locks at port 0: %v, with the log\n%s", err, log)
	}
	if log, err := validateWithLog(t, "{\n"+layer4Block("udp/127.0.0.1:7301")+"}\n"); err != nil || !strings.Contains(log, "locks are not served over UDP") {
		t.Errorf("locks over UDP: %v, with the log\n%s", err, log)
	}
}

func TestMissingListenerLogsWarning(t *testing.T) {
	freshDirs(t)
	const warning = "no locks are served"
	for what, c := range map[string]struct {
		config string
		warned bool
	}{
		"options alone":          {"{\nlock {\nmax_lease 1h\n}\n}\n", true},
		"another layer4 server":  {"{\nlock\nlayer4 {\n:7 {\nroute {\necho\n}\n}\n}\n}\n", true},
		"a web server":           {"{\nlock\n}\n:8080 {\n}\n", true},
		"a listener":             {"{\nlock\n" + layer4Block("127.0.0.1:7301") + "}\n", false},
		"a listener of HTTP":     {"{\nlock\nservers {\nlistener_wrappers {\nlayer4 {\n@lock lock\nroute @lock {\nlock\n}\n}\ntls\n}\n}\n}\n:8080 {\n}\n", false},
		"no options, no servers": {"{\n}\n", false},
	} {
		log, err := validateWithLog(t, c.config)
		if err != nil || strings.Contains(log, warning) != c.warned {
			t.Errorf("%s: %v, want a warning: %t, with the log\n%s", what, err, c.warned, log)
		}
	}
}

func TestStartLogsListenAddresses(t *testing.T) {
	h := newHome(t)
	p := h.serve(h.config(""))
	poll.UntilNil(t, func() error {
		if want := fmt.Sprintf(`"msg":"listening for lock clients","event":"listening","listen":["%s"]`, h.addr); !strings.Contains(p.Log(), want) {
			return fmt.Errorf("the log does not contain %s", want)
		}
		return nil
	})
}

// serverSpy is a handler that records the result of listeners.Find during Provision.
type serverSpy struct{}

// spied has the servers that were found, by app and name.
var spied map[string]listeners.Server

func init() { caddy.RegisterModule(serverSpy{}) }

func (serverSpy) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "layer4.handlers.test_server_spy", New: func() caddy.Module { return new(serverSpy) }}
}

func (serverSpy) Provision(ctx caddy.Context) error {
	for _, server := range listeners.Find(ctx) {
		spied[server.App+" "+server.Name] = server
	}
	return nil
}

func (serverSpy) Handle(*layer4.Connection, layer4.Handler) error { return nil }

func TestLockServersAreFound(t *testing.T) {
	freshDirs(t)
	t.Setenv("LOCK_TEST_PORT", "7303")
	spied = make(map[string]listeners.Server)
	const (
		locks    = `{"handler": "test_server_spy"}, {"handler": "lock"}`
		subroute = `{"handler": "test_server_spy"}, {"handler": "subroute", "routes": [{"handle": [{"handler": "lock_guard"}]}, {"handle": [{"handler": "lock"}]}]}`
		nothing  = `{"handler": "test_server_spy"}, {"handler": "echo"}`
	)
	server := func(listen, handlers string) string {
		return fmt.Sprintf(`{"listen": [%q], "routes": [{"handle": [%s]}]}`, listen, handlers)
	}
	config := fmt.Sprintf(`{"apps": {
		"layer4": {"servers": {"plain": %s, "deep": %s, "other": %s}},
		"http": {"servers": {
			"beside": {"listen": ["127.0.0.1:{env.LOCK_TEST_PORT}"], "listener_wrappers": [{"wrapper": "layer4", "routes": [{"handle": [%s]}]}]},
			"web": {"listen": [":7304"]}
		}}
	}}`, server(":7301-7302", locks), server("unix//run/lock.sock|0200", subroute), server(":7305", nothing), locks)
	if err := validate([]byte(config)); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, key := range slices.Sorted(maps.Keys(spied)) {
		got = append(got, fmt.Sprint(key, " ", spied[key].Listen))
		if !listeners.ServesLocks(spied[key].Routes) {
			t.Errorf("the routes of %s are gone", key)
		}
	}
	want := "http beside [127.0.0.1:7303], layer4 deep [unix//run/lock.sock|0200], layer4 plain [:7301-7302]"
	if strings.Join(got, ", ") != want {
		t.Errorf("found %q, want %q", got, want)
	}
}
