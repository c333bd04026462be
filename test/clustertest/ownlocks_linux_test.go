package clustertest

import (
	"bufio"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddyserver/caddy/v2"
	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/realdisk"
)

func (n *Node) cutPowerAndStart(disk *realdisk.Disk) {
	n.tb.Helper()
	n.KillAnd(disk.CutPower)
	disk.Reboot()
	n.ChangeBoot()
	n.Start()
}

func TestProcessPowerCutGivesNoKeyASecondHolder(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	const lease = 8 * time.Second
	n, disk := startOnDisk(t, "")
	asked := time.Now()
	for i := range 10 {
		n.awaitToken(fmt.Sprint("A ", lease.Seconds(), " try jobs/", i))
	}

	n.cutPowerAndStart(disk)
	for i := range 10 {
		n.awaitToken(fmt.Sprint("A 1 try jobs/", i))
		if after := time.Since(asked); after < lease {
			t.Errorf("jobs/%d got a second holder after %s, within its lease of %s", i, after, lease)
		}
	}
}

func TestProcessPowerCutKeepsAReservation(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	n, disk := startOnDisk(t, "max_lease 336h")
	token := n.awaitToken("A 1209600 try staging")

	n.cutPowerAndStart(disk)
	poll.UntilNil(t, func() error {
		_, err := n.AdminRequest(Timeout, http.MethodPost, "/lock/recover", "")
		return err
	})
	if got := n.awaitToken("Q staging"); got != token {
		t.Errorf("the reservation has the token %d, want %d", got, token)
	}
}

func TestProcessStopThatCannotStoreItsLocksExitsWithAnError(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	n, disk := startOnDisk(t, "journal off\nshutdown_timeout 1s")
	n.awaitToken("A 600 try held")

	disk.TurnReadOnly()
	n.Signal(syscall.SIGTERM)
	if code := n.server.Wait(); code != caddy.ExitCodeFailedQuit {
		t.Errorf("got the exit status %d, want %d", code, caddy.ExitCodeFailedQuit)
	}
}

func TestProcessStopWithoutFreeDescriptorsKeepsItsLocksAfterAFailedCompaction(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	n := Start(t, Config{Size: 1}).Nodes[0]
	n.wantLogged("serving initial configuration")
	n.awaitToken("A 600 try first")
	conn := n.send("P")
	replies := bufio.NewScanner(conn)
	ask := func(request string) (token uint64) {
		_ = conn.SetDeadline(time.Now().Add(Timeout))
		if _, err := fmt.Fprintln(conn, request); err != nil || !replies.Scan() {
			t.Fatalf("%.20s: %v, %v", request, err, replies.Err())
		}
		if _, err := fmt.Sscanf(replies.Text(), request[:1]+" %d", &token); err != nil {
			t.Fatalf("%.20s: got %.60q", request, replies.Text())
		}
		return token
	}
	replies.Scan()
	poll.UntilNil(t, func() error {
		_, err := os.Stat(filepath.Join(n.DataDir(), "lock", "journal", "reserve"))
		return err
	})

	if err := unix.Prlimit(n.Pid(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: 3}, nil); err != nil {
		t.Fatal(err)
	}
	longKey := strings.Repeat("k", 1000)
	// The limit is an amount of work, because a busy machine needs more than any poll's time for it.
	for round := 0; !strings.Contains(n.Log(), `"event":"journal-failed"`); round++ {
		if round == 100 {
			t.Fatal("no compaction has failed after 200 MB of requests")
		}
		for range 1000 {
			ask(fmt.Sprint("R ", ask("A 30 try "+longKey), " ", longKey))
		}
	}
	last := ask("A 600 try last")

	n.Stop()
	n.Start()
	if got := n.awaitToken("Q last"); got != last {
		t.Errorf("the last lock has the token %d, want %d", got, last)
	}
}
