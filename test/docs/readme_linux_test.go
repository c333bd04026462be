package docs

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/ports"
)

// typeLine sends one request on a new connection, as a reader does with nc, and returns the reply.
func typeLine(t *testing.T, addr, request string) string {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	must(t, err)
	defer func() { _ = conn.Close() }()
	must(t, conn.SetDeadline(time.Now().Add(scriptTimeout)))
	_, err = fmt.Fprintln(conn, request)
	must(t, err)
	reply, err := bufio.NewReader(conn).ReadString('\n')
	must(t, err)
	return strings.TrimSpace(reply)
}

func TestReadmeDialogueGetsItsReplies(t *testing.T) {
	t.Parallel()
	r := newQuickReader(t)
	r.startServer()
	r.repeat("caddylock query orders/42")
	addr := r.local.Replace(strings.Join(strings.Fields(r.span("README.md", "nc "))[1:], ":"))

	var token string
	for _, exchange := range strings.Split(r.block("README.md", "> A "), "> ")[1:] {
		request, shown, _ := strings.Cut(strings.TrimSpace(exchange), "\n< ")
		got := typeLine(t, addr, fencingToken.ReplaceAllString(request, token))
		if token == "" {
			token = fencingToken.FindString(got)
		}
		if want := fencingToken.ReplaceAllString(shown, token); got != want {
			t.Fatalf("%s: got %q, want %q", request, got, want)
		}
	}
}

// startReadmeNode starts a node with the README's Caddyfile, on a machine of its own.
func startReadmeNode(t *testing.T, addr, first, second string) (*reader, *process) {
	t.Helper()
	r := newReader(t)
	r.env = append(r.env, "LOCK_SECRET=the-secret-of-both-nodes", "LOCK_ADDR="+addr)
	r.local = strings.NewReplacer(
		"advertise 10.0.0.1:7301", "advertise "+addr, "10.0.0.1:7301", first, "10.0.0.2:7301", second, ":7301", addr)
	r.save("Caddyfile", r.block("README.md", "layer4"))
	return r, r.start("exec caddy run")
}

func TestReadmeClusterServesWithOneLiveNode(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]os.Signal{"handoff": os.Interrupt, "failover": os.Kill} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			first, second := ports.Free(t), ports.Free(t)
			onFirst, active := startReadmeNode(t, first, first, second)
			onFirst.repeat("caddylock ping | grep 'active$'")
			token := fencingToken.FindString(typeLine(t, first, "A 3600 0 held"))

			// The standby joins after the grant, so its copy has the lock once it is in sync.
			onSecond, _ := startReadmeNode(t, second, first, second)
			onSecond.repeat("caddylock status | grep '^" + second + " .*  in sync'")
			if got := typeLine(t, second, "A 30 5 free"); !strings.HasPrefix(got, "M") || !strings.Contains(got, first) {
				t.Errorf("the standby answers %q, want M with %s", got, first)
			}

			must(t, active.shell.Process.Signal(signal))
			_ = active.wait()
			if signal == os.Interrupt {
				active.await("handoff-done")
			}
			onSecond.repeat("caddylock query held | grep token=" + token)
			if got := typeLine(t, second, "A 30 0.1 held"); got != "T held" {
				t.Errorf("an acquire of the held key got %q, want a timeout", got)
			}
			if got := typeLine(t, second, "A 30 5 free"); fencingToken.FindString(got) <= token {
				t.Errorf("an acquire of a free key got %q, want a token above %s", got, token)
			}
		})
	}
}
