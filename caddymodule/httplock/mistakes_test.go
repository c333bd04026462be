package httplock

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
)

func TestAPIWarnsOfAPrefixThatStaysInTheKey(t *testing.T) {
	l := newLab(t, "")
	for directives, want := range map[string]bool{
		"lock_api /locks/*": true, "handle /locks/* {;lock_api;}": true, "lock_api": false, "lock_api /*": false, apiDirectives: false,
		"handle_path /locks/* {;lock_api /deploy/*;}": false, "route /locks/* {;uri strip_prefix /locks;lock_api;}": false,
	} {
		before := len(l.log())
		l.load(directives)
		if log := l.log()[before:]; strings.Contains(log, "handle_path /") != want {
			t.Errorf("%s: got the log\n%s\nwant a warning: %t", directives, log, want)
		}
	}
}

func TestAPIExampleRefusesOtherPaths(t *testing.T) {
	l := newLab(t, "")
	l.must(l.loadSite(l.apiExample("")))
	l.post("/locks?key=k", "").want(http.StatusNotFound)
}

func TestTLSMismatchLetsNoRequestPass(t *testing.T) {
	effort.SkipUnlessFull(t, "takes 5 seconds")
	l, plain := newLab(t, ""), ports.Free(t)
	l.serveRemote(plain, nil, replication.DefaultOptions())
	untrusted := httptest.NewTLSServer(nil)
	defer untrusted.Close()
	alerting, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return nil, net.ErrClosed },
	})
	l.must(err)
	var serving sync.WaitGroup
	defer serving.Wait()
	defer alerting.Close()
	serving.Go(func() {
		for conn, err := alerting.Accept(); err == nil; conn, err = alerting.Accept() {
			_ = conn.(*tls.Conn).Handshake()
			_ = conn.Close()
		}
	})
	servers := map[string]string{"/plain": plain, "/untrusted": untrusted.Listener.Addr().String(), "/alert": alerting.Addr().String()}
	var directives string
	for path, addr := range servers {
		directives += "lock " + path + " k {;unavailable pass;tls;servers " + addr + ";};"
	}
	l.load(directives)
	var calls []*call
	for path := range servers {
		calls = append(calls, l.get(path))
	}
	for _, c := range calls {
		c.want(http.StatusInternalServerError)
	}
}

func TestOnlyALockThatCanNeverRunIsRefused(t *testing.T) {
	l := newLab(t, "")
	for directives, refused := range map[string]bool{
		"route {;PROXY;lock k;}":                             true,
		"route {;PROXY;lock /v1/* k;}":                       true,
		"route {;reverse_proxy /v1/* BACKEND;lock /v1/* k;}": true,
		"route {;PROXY;route {;lock k;};}":                   true,
		"route {;route {;PROXY;};lock /v1/* k;}":             true,
		"route {;lock a;PROXY;lock k;}":                      true,
		"invoke a;};&(a) {;route {;PROXY;lock k;}":           true,

		"PROXY;lock k":           false, // Caddy sorts the lock first.
		"route {;lock k;PROXY;}": false,
		"route {;reverse_proxy /free BACKEND;lock k;}":            false,
		"route {;handle /free {;PROXY;};lock k;}":                 false,
		"handle /free {;PROXY;};handle {;lock k;}":                false,
		"route {;respond maintenance 503;lock k;}":                false,
		"forward_auth BACKEND {;uri /login;};lock k":              false,
		"forward_auth BACKEND {;uri /login;};lock /v1/* k":        false,
		"handle_errors {;lock k;}":                                false,
		"route {;PROXY;};handle_errors {;route {;lock k;};}":      false,
		"PROXY {;handle_response {;route {;lock k;};};}":          false,
		"route {;invoke a;PROXY;};};&(a) {;route {;lock k;}":      false,
		"route {;PROXY;};};http://other.test:PORT {;lock k":       false,
		"route {;PROXY;};};:PORT {;route {;lock k;}":              false,
		"route {;PROXY {;handle_response {;vars a b;};};lock k;}": false,
	} {
		_, port, _ := strings.Cut(l.addr, ":")
		err := l.tryLoad(strings.NewReplacer("PROXY", "reverse_proxy "+l.backend, "BACKEND", l.backend, "PORT", port).Replace(directives))
		if (err != nil) != refused || refused && !strings.Contains(err.Error(), "write lock above the reverse_proxy") {
			t.Errorf("%s: got %v, want a refusal: %t", directives, err, refused)
		}
	}
}
