package docs

import (
	"bufio"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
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

func TestReadmeTakesLockOverTLS(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.env = slices.DeleteFunc(r.env, func(variable string) bool { return strings.HasPrefix(variable, "LOCK_") })
	_, port, err := net.SplitHostPort(ports.FreeWithOffset(t, pageOffset))
	must(t, err)
	r.local = strings.NewReplacer("7302", port)

	// The shell pauses before the last line, which stops the node.
	lines := strings.Replace(r.block("README.md", "caddylock init"), "./caddy stop", "read line\n./caddy stop", 1)
	trial := r.start(lines)
	trial.await("^locked$")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(r.run("cat trial/ca/ca.pem")))
	conn, err := tls.Dial("tcp", "localhost:"+port, &tls.Config{RootCAs: roots})
	must(t, err)
	must(t, conn.Close())

	trial.enter("")
	trial.succeed()
}

// A newcomer reads all of the README, so a new sentence must replace an old one.
func TestReadmeHasAtMost1500Words(t *testing.T) {
	t.Parallel()
	if got := len(strings.Fields(readFile(t, repository, "README.md"))); got > 1500 {
		t.Errorf("README.md has %d words; move some to the manual", got)
	}
}

// newReadmeMachine returns a reader on the machine of the node self. Its only variable of Caddy or
// caddylock moves the admin endpoint, because all machines of the test share their ports.
func newReadmeMachine(t *testing.T, self, first, second, secret string) *reader {
	t.Helper()
	r := newReader(t)
	r.env = slices.DeleteFunc(r.env, func(variable string) bool { return strings.HasPrefix(variable, "LOCK_") })
	r.local = strings.NewReplacer(
		"advertise 10.0.0.1:7301", "advertise "+self, "10.0.0.1:7301", first, "10.0.0.2:7301", second, ":7301", self,
		"=SECRET", "="+secret, "sleep 10", "read line")
	r.save("Caddyfile", r.block("README.md", "layer4"))
	return r
}

// The test types only the README's commands, so it fails if the page leaves out a step.
func TestReadmeClusterServesWithOneLiveNode(t *testing.T) {
	t.Parallel()
	for name, signal := range map[string]syscall.Signal{"handoff": syscall.SIGINT, "failover": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newReader(t)
			if r.run("command -v openssl || true") == "" {
				t.Skip("openssl is not installed")
			}
			secret := strings.TrimSpace(r.run(r.span("README.md", "openssl ")))
			startNode, job := r.block("README.md", "./caddy run"), r.block("README.md", "./caddylock run")
			export, ping, _ := strings.Cut(r.block("README.md", "export "), "\n")
			export += "\n"

			first, second := ports.Free(t), ports.Free(t)
			onFirst := newReadmeMachine(t, first, first, second, secret)
			active := onFirst.start(startNode)
			active.await("became-active")
			holder := onFirst.start(export + job)
			token := holder.await(fencingToken.String())

			// The standby joins after the grant, so its copy has the lock once it is ready.
			onSecond := newReadmeMachine(t, second, first, second, secret)
			onSecond.start(startNode)
			onSecond.repeat(export + ping)
			onSecond.expect(export+ping, "^"+first+" active\n"+second+" standby")
			if got := typeLine(t, second, "A 30 5 free"); !strings.HasPrefix(got, "M") || !strings.Contains(got, first) {
				t.Errorf("the standby answers %q, want M with %s", got, first)
			}
			waiter := onFirst.start(export + job)
			onFirst.repeat(export + r.span("README.md", "./caddylock ls") + " | grep -E '^deploy/prod .* 1( |$)'")

			must(t, syscall.Kill(-active.shell.Process.Pid, signal))
			if signal == syscall.SIGINT {
				active.await("handoff-done")
			}
			poll.UntilNil(t, func() error {
				if got := typeLine(t, second, "A 30 0.1 deploy/prod"); got != "T deploy/prod" {
					return fmt.Errorf("an acquire of the held key got %q, want a timeout", got)
				}
				return nil
			})
			if printed := waiter.printed(); strings.Contains(printed, "locked with") {
				t.Fatalf("the waiter runs beside the holder:\n%s", printed)
			}

			holder.enter("")
			holder.succeed()
			waiter.enter("")
			if got := fencingToken.FindString(waiter.succeed()); got <= token {
				t.Errorf("the waiter got the token %q, want one above %s", got, token)
			}
		})
	}
}
