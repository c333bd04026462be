package httplock

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig"
	_ "github.com/caddyserver/caddy/v2/modules/standard"
	"github.com/caddyserver/certmagic"

	"github.com/caddylock/caddylock/caddymodule"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/environ"
	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/testnode"
)

func TestMain(m *testing.M) {
	environ.Isolate()
	m.Run()
}

// labPatience limits every wait of a test.
const labPatience = 20 * time.Second

// lab is a Caddy in the test's process, in front of a back end whose answers the test controls. A
// process has only one Caddy, so these tests cannot run in parallel.
type lab struct {
	t             *testing.T
	addr, backend string
	logFile       string
	// global is added to the global block.
	global string
	// remote is the node that holds the locks, if that is not Caddy's own.
	remote   *replication.Node
	client   *http.Client
	arrivals chan *arrival
}

// arrival is a request at the back end, which waits until the test finishes it.
type arrival struct {
	*http.Request
	body   string
	w      http.ResponseWriter
	finish func()
}

// newLab starts a back end, and Caddy with the directives unless they are empty.
func newLab(t *testing.T, directives string) *lab {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{"HOME", "XDG_DATA_HOME", "XDG_CONFIG_HOME"} {
		t.Setenv(name, dir)
	}
	clustertest.WantNoLeaks(t)
	caddy.DefaultStorage = &certmagic.FileStorage{Path: caddy.AppDataDir()}
	caddy.ConfigAutosavePath = filepath.Join(dir, "autosave.json")
	l := &lab{t: t, addr: ports.Free(t), logFile: filepath.Join(platform.LogDir(t), "log"), arrivals: make(chan *arrival, 100)}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the log has\n%s", l.log())
		}
	})
	l.useProtocol("HTTP/1.1")
	backend := httptest.NewServer(http.HandlerFunc(l.serveBackend))
	l.backend = backend.Listener.Addr().String()
	t.Cleanup(func() {
		l.client.CloseIdleConnections()
		backend.Close()
		if len(l.arrivals) > 0 {
			t.Errorf("the back end got an unexpected request for %s", (<-l.arrivals).URL)
		}
		if node := l.node(); node != nil && !t.Failed() {
			poll.Until(l.t, "all locks are released", func() bool {
				locks, _, _ := node.Locks(context.Background(), replication.Listing{Limit: 1})
				return len(locks) == 0
			})
		}
		l.must(caddy.Stop())
	})
	if directives != "" {
		l.load(directives)
	}
	return l
}

func (l *lab) useProtocol(name string) {
	protocols := new(http.Protocols)
	protocols.SetHTTP1(name == "HTTP/1.1")
	protocols.SetUnencryptedHTTP2(name == "HTTP/2")
	l.client = newClient(protocols)
}

func newClient(protocols *http.Protocols) *http.Client {
	return &http.Client{Transport: &http.Transport{Protocols: protocols}, Timeout: labPatience}
}

// inEachProtocol runs test with a new lab for HTTP/1.1 and for HTTP/2.
func inEachProtocol(t *testing.T, directives string, test func(*testing.T, *lab)) {
	for _, name := range []string{"HTTP/1.1", "HTTP/2"} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, directives)
			l.useProtocol(name)
			test(t, l)
		})
	}
}

func (l *lab) serveBackend(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	finished := make(chan struct{})
	l.arrivals <- &arrival{r, string(body), w, sync.OnceFunc(func() { close(finished) })}
	select {
	case <-finished:
	case <-l.t.Context().Done():
	}
}

func (l *lab) must(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

// load loads a site with the directives in front of the back end.
func (l *lab) load(directives string) {
	l.t.Helper()
	l.must(l.tryLoad(directives))
}

func (l *lab) tryLoad(directives string) error {
	return l.loadSite(fmt.Sprintf("http://%s {\n%s\nreverse_proxy %s\n}", l.addr, directives, l.backend))
}

// loadSite loads a Caddyfile without a global block. A semicolon stands for a line break.
func (l *lab) loadSite(site string) error {
	config := fmt.Sprintf(`{;admin off;default_bind 127.0.0.1;servers {;protocols h1 h2 h2c;};log {;output file %s;};%s;};%s`,
		l.logFile, l.global, site)
	json, _, err := caddyconfig.GetAdapter("caddyfile").Adapt([]byte(strings.ReplaceAll(config, ";", "\n")), nil)
	if err != nil {
		return err
	}
	return l.loadJSON(json)
}

// loadJSON returns when the old server can no longer get a request, which it might reset.
func (l *lab) loadJSON(json []byte) error {
	err := caddy.Load(json, true)
	poll.Until(l.t, "the old listener is closed", func() bool { return caddy.ListenerUsage("tcp", l.addr) < 2 && l.listeners() < 2 })

	// On Windows, both servers share one socket, and the old one may still accept one connection.
	if runtime.GOOS == "windows" {
		if conn, err := net.Dial("tcp", l.addr); err == nil {
			_ = conn.Close()
		}
	}

	// The old client could reuse a connection that is not idle yet.
	l.client.CloseIdleConnections()
	l.client = newClient(l.client.Transport.(*http.Transport).Protocols)
	return err
}

// listeners returns how many sockets listen at the lab's address, or 0 if the system does not tell. Caddy
// stops counting a listener before it closes the socket.
func (l *lab) listeners() (count int) {
	table, err := os.Open("/proc/net/tcp")
	if err != nil {
		return 0
	}
	defer table.Close()

	const listening = " 00000000:0000 0A "
	ours := fmt.Sprintf(":%04X%s", netip.MustParseAddrPort(l.addr).Port(), listening)
	rows := bufio.NewScanner(table)
	rows.Scan() // The heading.
	// The listeners come first. Reading the connections of a busy machine would take long.
	for rows.Scan() && strings.Contains(rows.Text(), listening) {
		count += strings.Count(rows.Text(), ours)
	}
	return count
}

// serveRemote serves locks at addr from a node outside Caddy. config is nil for plain TCP.
func (l *lab) serveRemote(addr string, config *tls.Config, options replication.Options) (stop func()) {
	node := testnode.Start(l.t, func(s *replication.Settings) { s.Options = options })
	listener, err := net.Listen("tcp", addr)
	l.must(err)
	if config != nil {
		listener = tls.NewListener(listener, config)
	}
	go testnode.Serve(node, listener)
	l.remote = node
	stop = sync.OnceFunc(func() {
		listener.Close()
		l.must(node.Shutdown(context.Background()))
	})
	l.t.Cleanup(func() {
		l.must(caddy.Stop())
		l.remote = nil
		stop()
	})
	return stop
}

func (l *lab) node() *replication.Node {
	running, _ := caddymodule.RunningNode()
	node, _ := running.(*replication.Node)
	return cmp.Or(l.remote, node)
}

func (l *lab) log() string {
	text, _ := os.ReadFile(l.logFile)
	return string(text)
}

// awaitKey waits until key has these numbers of holders and waiters.
func (l *lab) awaitKey(key string, holders, waiters int) {
	l.t.Helper()
	poll.Until(l.t, fmt.Sprintf("there are %d holders and %d waiters of %q", holders, waiters, key), func() bool {
		lock, queue, _ := l.node().Lock(key)
		return lock.Holders == holders && len(queue) == waiters
	})
}

// call is a request under way.
type call struct {
	lab   *lab
	leave func()
	done  chan struct{}
	// These are set when done is closed.
	*http.Response
	body string
	err  error
}

// get sends a request with the headers, which alternate between names and values.
func (l *lab) get(path string, headers ...string) *call { return l.send("GET", path, nil, headers...) }

func (l *lab) post(path, body string) *call { return l.send("POST", path, strings.NewReader(body)) }

func (l *lab) send(method, path string, body io.Reader, headers ...string) *call {
	ctx, leave := context.WithCancel(l.t.Context())
	c := &call{lab: l, leave: leave, done: make(chan struct{})}
	r, err := http.NewRequestWithContext(ctx, method, "http://"+l.addr+path, body)
	l.must(err)
	for i := 0; i < len(headers); i += 2 {
		r.Header.Add(headers[i], headers[i+1])
	}
	client := l.client
	go func() {
		defer close(c.done)
		if c.Response, c.err = client.Do(r); c.err == nil {
			defer c.Body.Close()
			text, err := io.ReadAll(c.Body)
			c.body, c.err = string(text), err
		}
	}()
	return c
}

// want waits for the whole answer, and checks its status and whether it has Retry-After.
func (c *call) want(status int) *call {
	c.lab.t.Helper()
	<-c.done
	c.lab.must(c.err)
	retry := status == 429 || status == 503
	if c.StatusCode != status || retry != (c.Header.Get("Retry-After") != "") {
		c.lab.t.Fatalf("got %s with %v, want %d; the log has\n%s", c.Status, c.Header, status, c.lab.log())
	}
	return c
}

// next returns the next request at the back end, which must be for path.
func (l *lab) next(path string) *arrival {
	l.t.Helper()
	poll.Until(l.t, "the back end has a request for "+path, func() bool { return len(l.arrivals) > 0 })
	a := <-l.arrivals
	if a.URL.Path != path {
		l.t.Fatalf("the back end got %s, want %s", a.URL.Path, path)
	}
	return a
}

// hold sends a request, and leaves it at the back end until finish is called.
func (l *lab) hold(path string, headers ...string) (a *arrival, finish func()) {
	l.t.Helper()
	c := l.get(path, headers...)
	path, _, _ = strings.Cut(path, "?")
	a = l.next(path)
	return a, func() {
		l.t.Helper()
		a.finish()
		c.want(200)
	}
}

// dial opens a connection to Caddy and writes text to it, with CR before each LF.
func (l *lab) dial(text string) net.Conn {
	conn, err := net.Dial("tcp", l.addr)
	l.must(err)
	l.t.Cleanup(func() { conn.Close() })
	l.must(conn.SetDeadline(time.Now().Add(labPatience)))
	_, err = io.WriteString(conn, strings.NewReplacer("\n", "\r\n", "HOST", "Host: "+l.addr).Replace(text))
	l.must(err)
	return conn
}

// stream sends a part of the answer.
func (a *arrival) stream(text string) error {
	_, _ = io.WriteString(a.w, text)
	return http.NewResponseController(a.w).Flush()
}
