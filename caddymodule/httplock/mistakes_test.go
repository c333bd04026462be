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
