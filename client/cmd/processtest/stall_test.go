//go:build unix

package processtest

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/effort"
)

// stallingRelay passes a server's replies on, except while a test holds stall.
type stallingRelay struct {
	stall sync.Mutex
}

func (r *stallingRelay) serve(conn net.Conn, addr string) {
	defer func() { _ = conn.Close() }()
	server, err := net.Dial("tcp", addr)
	if err != nil {
		return
	}
	go func() {
		_, _ = io.Copy(server, conn)
		_ = server.Close()
	}()

	for lines := bufio.NewScanner(server); lines.Scan(); {
		r.stall.Lock()
		_, _ = fmt.Fprintln(conn, lines.Text())
		r.stall.Unlock()
	}
}

func TestProcessLeaseBelowTheRoundTripEndsTheWait(t *testing.T) {
	effort.SkipIfQuick(t)
	s := newShell(t)
	s.serve()
	distant := serveEach(t, func(conn net.Conn) {
		new(stallingRelay).serve(slowWriter{conn}, s.addr)
	})

	for args, want := range map[string]string{
		"acquire k --lease 50ms":                          "the lease of 50ms ran out",
		"run k --and other --lease 50ms -- touch started": "the lease of 50ms, less a margin of 12ms, ran out",
	} {
		command := slices.Insert(strings.Fields(args), 1, "--addr", distant)
		stdout, stderr := s.want(cli.ExitOther, command...)
		wantParts(t, stderr, want, "a round trip of up to")
		if _, err := os.Stat(s.Path("started")); stdout != "" || err == nil {
			t.Errorf("%s printed %q, or started its command", args, stdout)
		}
	}
}

// slowWriter takes 100 ms for each write.
type slowWriter struct{ net.Conn }

func (w slowWriter) Write(b []byte) (int, error) {
	time.Sleep(100 * time.Millisecond)
	return w.Conn.Write(b)
}

func TestProcessJobThatFailsDuringAStallIsFailing(t *testing.T) {
	effort.SkipIfQuick(t)
	o, relay := newOperator(t), new(stallingRelay)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go relay.serve(conn, o.addr)
		}
	}()

	o.want(0, "monitor", "plain", "26h")
	for key, flags := range map[string]string{"nightly": "--try --at-least 5m --monitor 26h --quiet", "plain": ""} {
		script := "echo begun; until [ -e " + key + " ]; do sleep 0.05; done; exit 3"
		run := o.startRun(key, append(strings.Fields(flags), "--addr", listener.Addr().String()), script)

		relay.stall.Lock()
		time.AfterFunc(time.Second, relay.stall.Unlock)
		o.writeExecutable(key, "")
		o.wantExit(run, 3)
		o.expectAlert(key, "with exit code 3")
	}
}
