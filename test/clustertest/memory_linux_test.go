package clustertest

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"os/exec"
	"runtime/debug"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// startWithLittleMemory starts the process under a "ulimit -d" of 320 MiB.
func (n *Node) startWithLittleMemory() {
	if info, ok := debug.ReadBuildInfo(); ok && slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		n.tb.Skip("the race detector needs more memory than this test allows")
	}
	n.server = n.Launch(n.Path("Caddyfile"), func(cmd *exec.Cmd) {
		cmd.Args = append([]string{"sh", "-c", `ulimit -d 327680 && exec "$@"`, "sh"}, cmd.Args...)
		cmd.Path = "/bin/sh"
		cmd.Env = append(cmd.Env, "GOMAXPROCS=2") // The stack of each thread counts too.
	})
	n.awaitStarted()
}

// flood sends requests that must wait or get 429. Each has its own connection, which stays open.
type flood struct {
	t       *testing.T
	addr    string
	conns   []net.Conn
	readers sync.WaitGroup
	refused atomic.Int64
}

func (f *flood) send(request []byte) {
	conn, err := net.Dial("tcp", f.addr)
	if err != nil {
		f.t.Fatalf("after %d requests: %v", len(f.conns), err)
	}
	f.conns = append(f.conns, conn)
	f.readers.Go(func() {
		status, err := bufio.NewReaderSize(conn, 64).ReadString('\n')
		if err != nil {
			return
		}
		if !strings.Contains(status, " 429 ") {
			f.t.Errorf("got %q, want 429", status)
		}
		_ = conn.SetWriteDeadline(time.Now())
		f.refused.Add(1)
	})
	f.readers.Go(func() { _, _ = conn.Write(request) }) // A refusal can interrupt the body.
}

// awaitRefusals waits until at most so many requests have no answer.
func (f *flood) awaitRefusals(unanswered int) {
	f.t.Helper()
	poll.UntilNil(f.t, func() error {
		if left := len(f.conns) - int(f.refused.Load()); left > unanswered {
			return fmt.Errorf("%d of %d requests have no answer, want at most %d", left, len(f.conns), unanswered)
		}
		return nil
	})
}

func (f *flood) hangUp() {
	for _, conn := range f.conns {
		_ = conn.Close()
	}
	f.readers.Wait()
}

func TestProcessRefusesAPIWaitersBeyondItsMemory(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	n := newSite(t, "lock_api")
	n.startWithLittleMemory()
	c := apiCluster{&Cluster{tb: t}, map[*Node]string{n: n.Addr}}
	token := c.expect(n, http.MethodPost, "lease=10m", "", http.StatusOK)

	f := &flood{t: t, addr: n.Addr}
	defer f.hangUp()
	for i := range effort.Of(1500, 9000) {
		f.send([]byte("POST /k?wait=forever HTTP/1.1\r\nHost: 127.0.0.1\r\n\r\n"))
		f.awaitRefusals(1000)
		if i%50 == 0 { // Keep to the node's pace, because a request that it leaves unserved for 5 s gets 503.
			c.expect(n, http.MethodPatch, "lease=10m&token="+token, "", http.StatusOK)
		}
	}
	c.expect(n, http.MethodPatch, "lease=10m&token="+token, "", http.StatusOK)
	poll.Until(t, "the log names the limit", func() bool { return strings.Contains(n.Log(), `"limit":"memory"`) })

	f.hangUp()
	awaitKey(t, func() *Node { return n }, "k", 1, 0)
	c.expect(n, http.MethodPost, "wait=1ms", "", http.StatusConflict)
}

func TestProcessRefusesUploadsBeyondItsMemory(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	const size = 8 << 20
	upload := fmt.Appendf(nil, "POST /k/ HTTP/1.1\r\nHost: 127.0.0.1\r\nContent-Length: %d\r\n\r\n%s", size, make([]byte, size))
	for _, locks := range []string{"own node", "servers"} {
		t.Run(locks, func(t *testing.T) {
			back := startBackEnd(t)
			servers := ""
			if locks == "servers" {
				servers = "servers " + Start(t, Config{Size: 1}).Active().Addr
			}
			n := newSite(t, fmt.Sprintf("lock k {\nwait 10m\nmax_buffered 1GiB\n%s\n}\nreverse_proxy %s", servers, back.addr))
			n.startWithLittleMemory()
			holder := nodetest.Dial(t, n.Addr)
			holder.Send("GET /k/holder HTTP/1.1\r\nHost: 127.0.0.1\r\n\r")
			work := back.await("holder")

			f := &flood{t: t, addr: n.Addr}
			defer f.hangUp()
			for range 64 {
				f.send(upload)
			}
			f.awaitRefusals(8)

			f.hangUp()
			close(work.end)
			holder.ExpectLines("HTTP/1.1 200")
		})
	}
}
