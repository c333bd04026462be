//go:build unix

package clustertest

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
)

// fullPipe is a named pipe without a reader. As a log file it blocks its writer, like a hung log
// collector or a terminal after Ctrl+S.
type fullPipe struct {
	name string
	fd   int
}

func newPipe(t *testing.T, name string) *fullPipe {
	t.Helper()
	if err := syscall.Mkfifo(name, 0o600); err != nil {
		t.Fatal(err)
	}
	fd, err := syscall.Open(name, syscall.O_RDWR|syscall.O_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Close(fd) })
	return &fullPipe{name, fd}
}

func (p *fullPipe) fill(t *testing.T) {
	t.Helper()
	for size := 4096; size > 0; {
		if _, err := syscall.Write(p.fd, make([]byte, size)); errors.Is(err, syscall.EAGAIN) {
			size /= 2
		} else if err != nil {
			t.Fatal(err)
		}
	}
}

// drain unblocks the writer.
func (p *fullPipe) drain() { _, _ = syscall.Read(p.fd, make([]byte, 1<<20)) }

func TestProcessServesWhileItsLogIsBlocked(t *testing.T) {
	effort.SkipUnlessFull(t, "runs alone, and waits for the timeouts of real processes")
	pipes := make(map[*Node]*fullPipe)
	cluster := Start(t, Config{Options: "failure_timeout 2s", Configure: func(n *Node, base string) string {
		pipes[n] = newPipe(t, n.Path("pipe"))
		log := fmt.Sprintf("\tlog unread {\n\t\toutput file %s {\n\t\t\troll_disabled\n\t\t}\n\t}\n", pipes[n].name)
		return strings.Replace(base, "\n", "\n"+log, 1)
	}})
	callers := Call(t, cluster.Addrs()...)
	active := cluster.Active()
	pipes[active].fill(t)
	defer pipes[active].drain()
	other := cluster.Others(active)[0]
	wantSynced := func(value int) {
		t.Helper()
		poll.UntilNil(t, func() error {
			want := fmt.Sprintf("caddy_lock_peer_synced{peer=%q} %d\n", other.Addr, value)
			if metrics := active.metrics(); !strings.Contains(metrics, want) {
				return fmt.Errorf("there is no line %s in\n%s", want, metrics)
			}
			return nil
		})
	}
	other.Kill() // The active node logs this.
	wantSynced(0)
	other.Start()
	wantSynced(1)
	if now := cluster.Active(); now != active {
		t.Errorf("%s took over from %s", now.Addr, active.Addr)
	}
	callers.AwaitGrants()
	callers.Stop().wantFlawless(t)
}
