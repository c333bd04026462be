package clustertest

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"strconv"
	"sync"
	"testing"
	"time"
)

// backEnd is the server behind a fleet of proxies. It records the highest concurrency for each key,
// which is the first part of the path. A request with a name stays until the test ends it.
type backEnd struct {
	t    *testing.T
	addr string
	// arrivals receives the requests that have a name.
	arrivals chan *visit

	mu               sync.Mutex
	running, highest map[string]int
}

// visit is a request at the back end. Closing end lets it finish.
type visit struct {
	name  string
	token uint64
	end   chan struct{}
}

func startBackEnd(t *testing.T) *backEnd {
	b := &backEnd{t: t, arrivals: make(chan *visit, 100), running: make(map[string]int), highest: make(map[string]int)}
	server := httptest.NewServer(b)
	t.Cleanup(server.Close)
	b.addr = server.Listener.Addr().String()
	return b
}

func (b *backEnd) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	key, name := path.Split(r.URL.Path)
	b.count(key, 1)
	defer b.count(key, -1)
	token, err := strconv.ParseUint(r.Header.Get("Fencing-Token"), 10, 64)
	if err != nil {
		b.t.Errorf("%s has no fencing token: %v", r.URL, err)
	}
	if r.Header.Get("Upgrade") != "" {
		b.serveTunnel(w)
		return
	}
	if name == "" {
		time.Sleep(20 * time.Millisecond) // Work, so that requests overlap.
		return
	}
	v := &visit{name, token, make(chan struct{})}
	b.arrivals <- v
	select {
	case <-v.end:
	case <-r.Context().Done():
	}
}

// serveTunnel accepts a WebSocket, and reads it until the proxy closes it.
func (b *backEnd) serveTunnel(w http.ResponseWriter) {
	conn, _, err := http.NewResponseController(w).Hijack()
	if err != nil {
		b.t.Error(err)
		return
	}
	defer conn.Close()
	_, _ = io.WriteString(conn, "HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: websocket\r\n\r\n")
	_, _ = io.Copy(io.Discard, conn)
}

func (b *backEnd) count(key string, change int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.running[key] += change
	b.highest[key] = max(b.highest[key], b.running[key])
}

func (b *backEnd) highestOf(key string) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.highest["/"+key+"/"]
}

// await returns the next request with a name, and checks that name.
func (b *backEnd) await(name string) *visit {
	b.t.Helper()
	select {
	case v := <-b.arrivals:
		if v.name != name {
			b.t.Fatalf("request %s reached the back end, want %s", v.name, name)
		}
		return v
	case <-time.After(Timeout):
		b.t.Fatalf("request %s did not reach the back end", name)
		return nil
	}
}
