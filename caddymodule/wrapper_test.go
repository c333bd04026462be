package caddymodule

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// visitors is how many connections arrive at a site together.
const visitors = 50

// wantOwnPages lets the visitors ask for one page after the other, each on a new connection. A page must be its path.
func wantOwnPages(t *testing.T, addr, host string, config *tls.Config, pages int) {
	t.Helper()
	client := &http.Client{Transport: &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}, Timeout: testTimeout}
	scheme := "https://"
	if config == nil {
		scheme = "http://"
	}
	visit := func(path string) error {
		request, _ := http.NewRequest(http.MethodGet, scheme+addr+path, http.NoBody)
		request.Host = host
		response, err := client.Do(request)
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if page, err := io.ReadAll(response.Body); string(page) != path {
			return fmt.Errorf("got the page %q and %v for %s", page, err, path)
		}
		return nil
	}

	var all sync.WaitGroup
	var failed atomic.Bool
	for visitor := range visitors {
		all.Go(func() {
			for page := 0; page < pages && !failed.Load(); page++ {
				if err := visit(fmt.Sprintf("/%03d/%03d", visitor, page)); err != nil && !failed.Swap(true) {
					t.Error(err)
				}
			}
		})
	}
	all.Wait()
}

func TestVisitorsOnAPortWithLocksGetTheirOwnPages(t *testing.T) {
	t.Run("HTTPS", func(t *testing.T) {
		addr := ports.Free(t)
		runFile(t, "../packaging/caddyfiles/beside-https.caddyfile", ":443", portOf(addr), `"Hello"`, "{path}")
		config := &tls.Config{RootCAs: internalCA(t, os.Getenv("XDG_DATA_HOME")), ServerName: "www.example.com"}
		wantPage(t, addr, 0, config.Clone(), "HTTP/2.0 /")
		wantOwnPages(t, addr, config.ServerName, config, effort.Of(6, 200))
		wantLocks(nodetest.Dial(t, addr))
	})
	for name, route := range map[string]string{"HTTP": "lock", "HTTP, with a subroute": "subroute {\nroute {\nlock\n}\n}"} {
		t.Run(name, func(t *testing.T) {
			addr := ports.Free(t)
			config := "{\nadmin off\nservers {\nlistener_wrappers {\nlayer4 {\n@lock lock\nroute @lock {\n" + route + "\n}\n}\n}\n}\n}\n" +
				"http://" + addr + " {\nbind 127.0.0.1\nrespond {path}\n}\n"
			run(t, config)
			wantOwnPages(t, addr, addr, nil, effort.Of(20, 200))
			wantLocks(nodetest.Dial(t, addr))
		})
	}
}

// When this test fails after an upgrade of caddy-l4, delete wrapper.go.
func TestListenerWrapperOfCaddyL4StillMixesUpVisitors(t *testing.T) {
	if raceDetector {
		t.Skip("the fault is a data race")
	}
	ctx, cancel := caddy.NewContext(caddy.Context{Context: t.Context()})
	defer cancel()
	wrapper, err := ctx.LoadModuleByID("caddy.listeners.layer4", []byte(`{"routes": [{"match": [{"lock": {}}]}]}`))
	if err != nil {
		t.Fatal(err)
	}
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	site := wrapper.(caddy.ListenerWrapper).WrapListener(socket)
	defer site.Close()

	// The site is slow: it reads nothing until all have arrived.
	requestOf := func(visitor int) string { return fmt.Sprintf("GET /%03d", visitor) }
	var accepted []net.Conn
	for visitor := range visitors {
		conn, err := net.Dial("tcp", socket.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		_, _ = io.WriteString(conn, requestOf(visitor))
		if conn, err = site.Accept(); err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		accepted = append(accepted, conn)
	}
	for visitor, conn := range accepted {
		got := make([]byte, len(requestOf(visitor)))
		_ = conn.SetReadDeadline(time.Now().Add(testTimeout))
		if _, err := io.ReadFull(conn, got); err != nil {
			t.Fatal(err)
		}
		if string(got) != requestOf(visitor) {
			return
		}
	}
	t.Error("each visitor has kept its first bytes")
}
