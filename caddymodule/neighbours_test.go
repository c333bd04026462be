package caddymodule

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// serving is the global option of a server that serves locks.
func serving(addr string) string {
	return fmt.Sprintf("layer4 {\n%s {\nroute {\nlock\n}\n}\n}\n", addr)
}

// validating validates a Caddyfile, and returns what is logged.
func validating(t *testing.T, config string) (log string, err error) {
	t.Helper()
	warnedListeners.Clear() // A process warns of each address once.
	dir, err := os.MkdirTemp(scratch, "")
	mustDo(t, err)
	path := filepath.Join(dir, "log")
	config = strings.Replace(config, "{\n", "{\nlog {\noutput file "+path+"\n}\n", 1)
	adapted, err := adapt(config)
	if err != nil {
		t.Fatalf("%v in\n%s", err, config)
	}
	err = validate(adapted)
	text, _ := os.ReadFile(path)
	return string(text), err
}

// The system would give each of two servers at one address a part of the connections.
func TestTwoServersAtOneAddressAreRefused(t *testing.T) {
	freshFolders(t)
	const example = "beside-https.caddyfile"
	const site = "www.example.com {\n}\n"
	for _, c := range []struct {
		what, config string
		want         []string
	}{
		{"HTTPS", "{\n" + serving(":443") + "}\n" + site, []string{"locks are served at :443", "the web server srv0 listens at :443", example}},
		{"HTTPS in another spelling", "{\n" + serving("0.0.0.0:443") + "}\n" + site, []string{"0.0.0.0:443", "the web server srv0 listens at :443"}},
		{"HTTPS in a range", "{\n" + serving(":440-450") + "}\n" + site, []string{":440-450", "srv0 listens at :443"}},
		{"HTTPS at another port", "{\nhttps_port 8443\n" + serving(":8443") + "}\n" + site, []string{"srv0 listens at :8443", example}},
		{"HTTPS at one address", "{\n" + serving("127.0.0.1:443") + "}\n" + site[:len(site)-2] + "bind localhost\n}\n", []string{"127.0.0.1:443", "localhost:443"}},
		{"redirects", "{\n" + serving(":80") + "}\n" + site, []string{"locks are served at :80", "redirect from HTTP to HTTPS", example}},
		{"redirects at another port", "{\nhttp_port 8080\n" + serving(":8080") + "}\n" + site, []string{"locks are served at :8080", "redirect from HTTP to HTTPS"}},
		{"the default admin endpoint", "{\n" + serving("127.0.0.1:2019") + "}\n", []string{"127.0.0.1:2019", "the admin endpoint listens at localhost:2019"}},
		{"the admin endpoint of this machine", "{\n" + serving(":2019") + "}\n", []string{":2019", "the admin endpoint listens at localhost:2019"}},
		{"another admin endpoint", "{\nadmin :9999\n" + serving(":9999") + "}\n", []string{"the admin endpoint listens at :9999"}},
		{"an admin endpoint on a Unix socket", "{\nadmin unix//run/x.sock\n" + serving("unix//run/x.sock|0200") + "}\n", []string{"the admin endpoint listens at unix//run/x.sock"}},
		{"another protocol", "{\n" + serving(":7301") + "layer4 {\n:7301 {\nroute {\necho\n}\n}\n}\n}\n", []string{"the layer4 server srv1", "one server with a route for each"}},
		{"locks with TLS", "{\n" + serving(":7301") + "layer4 {\n:7301 {\nroute {\ntls\nlock\n}\n}\n}\n}\n", []string{"locks are served at :7301", "listens at :7301"}},
	} {
		_, err := validating(t, c.config)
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

func TestServersThatShareNoConnectionsAreTaken(t *testing.T) {
	freshFolders(t)
	const site = "www.example.com {\n}\n"
	for what, config := range map[string]string{
		"another port":                "{\n" + serving(":7301") + "}\n" + site,
		"an address of its own":       "{\n" + serving("127.0.0.1:443") + "}\n" + site,
		"another address":             "{\n" + serving("127.0.0.1:7301") + "layer4 {\n127.0.0.2:7301 {\nroute {\necho\n}\n}\n}\n}\n",
		"TLS for other machines only": "{\n" + serving("127.0.0.1:7301") + "layer4 {\n:7301 {\nroute {\ntls\nlock\n}\n}\n}\n}\n",
		"the same twice":              "{\n" + serving(":7301") + serving(":7301") + "}\n",
		"HTTP/3, which has UDP":       "{\nservers {\nprotocols h3\n}\nauto_https disable_redirects\n" + serving(":443") + "}\n" + site,
		"no admin endpoint":           "{\nadmin off\n" + serving(":2019") + "}\n",
		"a socket for the admin":      "{\nadmin unix//run/x.sock\n" + serving(":2019") + "}\n",
		"no redirects":                "{\nauto_https disable_redirects\n" + serving(":80") + "}\n" + site,
		"ports that the system picks": "{\n" + serving("127.0.0.1:0") + "layer4 {\n127.0.0.1:0 {\nroute {\necho\n}\n}\n}\n}\n",
		"one port by a wrapper":       configFile(t, "testdata/beside-https.caddyfile"),
	} {
		if _, err := validating(t, config); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// The system would choose a port, and another one at each start.
func TestAnAddressWithoutAPortIsRefused(t *testing.T) {
	freshFolders(t)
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
		if _, err := validating(t, "{\n"+serving(listen)+"}\n"); err == nil || !strings.Contains(err.Error(), "has no port (or a variable for it is empty); write '"+instead+"'") {
			t.Errorf("locks at %s: %v, want the advice to write %s", listen, err, instead)
		}
	}
	if log, err := validating(t, "{\n"+serving("127.0.0.1:0")+"}\n"); err != nil || !strings.Contains(log, "on a random port") {
		t.Errorf("locks at port 0: %v, with the log\n%s", err, log)
	}
	if log, err := validating(t, "{\n"+serving("udp/127.0.0.1:7301")+"}\n"); err != nil || !strings.Contains(log, "locks are not served over UDP") {
		t.Errorf("locks over UDP: %v, with the log\n%s", err, log)
	}
}

func TestOptionsWithoutAListenerAreWarnedOf(t *testing.T) {
	freshFolders(t)
	const warning = "no locks are served"
	for what, c := range map[string]struct {
		config string
		warned bool
	}{
		"options alone":          {"{\nlock {\nmax_lease 1h\n}\n}\n", true},
		"another layer4 server":  {"{\nlock\nlayer4 {\n:7 {\nroute {\necho\n}\n}\n}\n}\n", true},
		"a web server":           {"{\nlock\n}\n:8080 {\n}\n", true},
		"a listener":             {"{\nlock\n" + serving("127.0.0.1:7301") + "}\n", false},
		"a listener of HTTP":     {"{\nlock\nservers {\nlistener_wrappers {\nlayer4 {\n@lock lock\nroute @lock {\nlock\n}\n}\ntls\n}\n}\n}\n:8080 {\n}\n", false},
		"no options, no servers": {"{\n}\n", false},
	} {
		log, err := validating(t, c.config)
		if err != nil || strings.Contains(log, warning) != c.warned {
			t.Errorf("%s: %v, want a warning: %t, with the log\n%s", what, err, c.warned, log)
		}
	}
}

func TestAStartLogsWhereLocksAreServed(t *testing.T) {
	h := newHome(t)
	p := h.serve(h.config(""))
	eventually(t, func() error {
		if want := fmt.Sprintf(`"msg":"listening for lock clients","event":"listening","listen":["%s"]`, h.addr); !strings.Contains(p.output(), want) {
			return fmt.Errorf("the log does not say %s", want)
		}
		return nil
	})
}
