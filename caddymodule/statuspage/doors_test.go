package statuspage

import (
	"crypto/tls"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"

	_ "github.com/caddylock/caddylock/caddymodule/httplock"
	"github.com/caddylock/caddylock/test/nodetest"
)

// The doors through which a visitor reaches the node.
const (
	lockPort    = "the lock port"
	lockAPI     = "lock_api"
	statusPage  = "the page"
	remoteAdmin = "remote administration"
)

// The probes of each door are requests that leave nothing behind, even if they are allowed.
var (
	probes = []string{
		"GET /", "GET /keys", "GET /keys/backup/free", "GET /keys/b/free", "GET /keys/c/free", "GET /denials",
		"DELETE /keys/b/free?token=1", "DELETE /keys/c/free?token=1", "POST /handoff",
	}
	adminProbes = probes[1:]
	apiProbes   = []string{"GET /backup/free", "GET /c/free", "POST /backup/brief?lease=1ms", "POST /c/brief?lease=1ms"}
	portProbes  = []string{"Q backup/free", "Q c/free", "A 0.001 try backup/brief", "A 0.001 try c/brief"}
)

// visitor is someone who tries the doors.
type visitor struct {
	// certificate may be nil.
	certificate *tls.Certificate
	// present adds the visitor's credentials to an HTTP request.
	present func(*http.Request)
}

// connection returns the probes that its door does not deny.
type connection func() (allowed []string)

// connect opens a connection to each door of the running configuration.
//
// Only that to the lock port is a socket. The others hand their requests to this configuration's handlers, even
// after a reload. So they stand for a connection that Caddy has not closed yet, which no socket shows reliably.
// They skip the handshake too, and so show what a certificate may do after it has expired.
func (v visitor) connect(t *testing.T, locks, page string) (doors map[string]connection, hangUp func()) {
	t.Helper()
	site, admin := serverAt(t, page), adminRoutes(t)
	doors = map[string]connection{
		statusPage:  func() []string { return allowedBy(site, "http://"+page, probes, v.present) },
		lockAPI:     func() []string { return allowedBy(site, "http://"+page+"/api", apiProbes, v.present) },
		remoteAdmin: func() []string { return nil }, // Caddy requires a certificate there.
		lockPort:    func() []string { return nil },
	}

	config := &tls.Config{InsecureSkipVerify: true} // The server's certificate is not under test.
	if v.certificate != nil {
		doors[remoteAdmin] = func() []string { return allowedBy(admin, "http://localhost/lock", adminProbes, v.present) }
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return v.certificate, nil }
	}
	socket, err := nodetest.TryDialTLS(locks, config)
	if err != nil {
		return doors, func() {}
	}
	caller := nodetest.NewCaller(t, socket)
	doors[lockPort] = func() []string { return allowedAtPort(caller) }
	return doors, caller.HangUp
}

func allowedAtPort(c *nodetest.Caller) (allowed []string) {
	for _, probe := range portProbes {
		reply, err := c.TryCall(probe)
		if strings.HasPrefix(reply, "M - ") {
			reply, err = c.TryReceive()
		}
		if err == nil && !strings.HasPrefix(reply, "E ") {
			allowed = append(allowed, probe)
		}
	}
	return allowed
}

func allowedBy(door http.Handler, url string, probes []string, present func(*http.Request)) (allowed []string) {
	for _, probe := range probes {
		method, path, _ := strings.Cut(probe, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, url+path, nil)
		r.RemoteAddr = "127.0.0.1:50000"
		present(r)
		door.ServeHTTP(w, r)
		if w.Code != http.StatusForbidden && w.Code != http.StatusUnauthorized {
			allowed = append(allowed, probe)
		}
	}
	return allowed
}

// rightsOf returns the probes that the page does not deny.
func rightsOf(t *testing.T, page string, present func(*http.Request)) []string {
	t.Helper()
	return allowedBy(serverAt(t, page), "http://"+page, probes, present)
}

// serverAt returns the HTTP server of the running configuration that listens at addr.
func serverAt(t *testing.T, addr string) http.Handler {
	t.Helper()
	app, err := caddy.ActiveContext().App("http")
	must(t, err)
	for _, server := range app.(*caddyhttp.App).Servers {
		if slices.Contains(server.Listen, addr) {
			return server
		}
	}
	t.Fatalf("no server listens at %s", addr)
	return nil
}

// adminRoutes returns the routes that Caddy gives to the remote administration of the running configuration.
func adminRoutes(t *testing.T) http.Handler {
	t.Helper()
	module, err := caddy.ActiveContext().LoadModuleByID("admin.api.lock", nil)
	must(t, err)
	routes := http.NewServeMux()
	for _, route := range module.(caddy.AdminRouter).Routes() {
		routes.HandleFunc(route.Pattern, func(w http.ResponseWriter, r *http.Request) {
			if failure, ok := errors.AsType[caddy.APIError](route.Handler.ServeHTTP(w, r)); ok {
				w.WriteHeader(failure.HTTPStatus)
			}
		})
	}
	return routes
}
