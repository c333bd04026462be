package clustertest

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/platform"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/realdisk"
)

// startOnDisk starts a single node whose data directory is a file system of its own.
func startOnDisk(t *testing.T, options string) (*Node, *realdisk.Disk) {
	t.Helper()
	n := New(t, Config{Size: 1, Options: options}).Nodes[0]
	disk := realdisk.Mount(t, n.DataDir())
	n.Start()
	n.wantLogged("serving initial configuration")
	return n, disk
}

// awaitToken repeats a request until the reply has the same letter, and returns its token.
func (n *Node) awaitToken(request string) (token uint64) {
	n.tb.Helper()
	poll.UntilNil(n.tb, func() error {
		if !n.Running() {
			n.tb.Fatalf("%s has exited", n.Addr)
		}
		reply, err := n.ask(Timeout, request)
		if _, bad := fmt.Sscanf(reply, request[:1]+" %d", &token); bad != nil {
			return fmt.Errorf("%s: got %q and the error %v", request, reply, err)
		}
		return nil
	})
	return token
}

// send sends requests on a connection that stays open until the test ends.
func (n *Node) send(requests string) net.Conn {
	n.tb.Helper()
	conn, err := n.dial(n.Addr)
	if err == nil {
		n.tb.Cleanup(func() { _ = conn.Close() })
		_, err = fmt.Fprintln(conn, requests)
	}
	if err != nil {
		n.tb.Fatal(err)
	}
	return conn
}

func TestProcessFrozenDiskIsReported(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	for _, journal := range effort.Of([]string{"on"}, []string{"on", "fsync"}) {
		t.Run(journal, func(t *testing.T) {
			t.Parallel()
			n, disk := startOnDisk(t, "failure_timeout 2s\njournal "+journal)
			token := n.awaitToken("A 600 try held")
			thaw := disk.Freeze()
			for i := range 8 { // They reach every event loop.
				n.send(fmt.Sprint("A 600 try blocked/", i))
			}
			wantPong := func() {
				if reply, err := n.ask(Timeout, "P"); reply != "P" {
					t.Fatalf("got %q and the error %v, want P", reply, err)
				}
			}
			wantPong()
			n.wantLogged(`"event":"disk-stalled"`)
			wantPong()
			n.wantStatus("disk")
			poll.UntilNil(t, func() error { return containsAll(n.metrics(), "caddy_lock_disk_stalled 1") })

			thaw()
			poll.UntilNil(t, func() error { return containsAll(n.metrics(), "caddy_lock_disk_stalled 0") })
			after := n.awaitToken("A 600 try after")
			n.Kill()
			n.Start()
			if n.awaitToken("Q held") != token || n.awaitToken("Q after") != after {
				t.Error("a lock from before or after the freeze is lost")
			}
		})
	}
}

func TestProcessFrozenDiskLeadsToHandoffAndOneHolder(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	c := New(t, Config{Size: 2, Options: "replication sync\nfailure_timeout 2s"})
	frozen, successor := c.Nodes[0], c.Nodes[1]
	disk := realdisk.Mount(t, frozen.DataDir())
	frozen.Start()
	frozen.awaitReady()
	successor.Start()
	c.AwaitInSync()
	token := frozen.awaitToken("A 600 try held")

	thaw := disk.Freeze()
	var blocked []net.Conn
	for i := range 4 {
		blocked = append(blocked, frozen.send(fmt.Sprint("A 600 try blocked/", i)))
	}
	frozen.wantLogged(`"event":"handoff-done"`)
	frozen.wantStatus("disk")
	poll.UntilNil(t, func() error { return containsAll(frozen.metrics(), "caddy_lock_disk_stalled 1") })
	if reply, err := frozen.ask(Timeout, "K 0 ready -"); !strings.Contains(reply, "not-ready") {
		t.Errorf("the readiness probe got %q and the error %v, want not-ready", reply, err)
	}
	if got := successor.awaitToken("Q held"); got != token {
		t.Errorf("the successor has the token %d, want %d", got, token)
	}

	thaw()
	for _, conn := range blocked {
		_ = conn.SetDeadline(time.Now().Add(Timeout))
		if reply, err := bufio.NewReader(conn).ReadString('\n'); strings.HasPrefix(reply, "A ") || errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("after the handoff, got %q and the error %v, want the connection to end without a grant", reply, err)
		}
	}
	frozen.awaitReady()
}

func TestProcessStopOnFrozenDiskKeepsItsTimeout(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	const shutdownTimeout, slack = time.Second, 3 * time.Second
	for _, journal := range effort.Of([]string{"off"}, []string{"off", "on", "fsync"}) {
		t.Run(journal, func(t *testing.T) {
			t.Parallel()
			n, disk := startOnDisk(t, fmt.Sprintf("journal %s\nshutdown_timeout %s", journal, shutdownTimeout))
			n.awaitToken("A 600 try held")
			disk.Freeze()
			n.send("A 600 try blocked")
			began := time.Now()
			n.Signal(syscall.SIGTERM)
			poll.UntilNil(t, n.checkEnded)
			if took := time.Since(began); took > shutdownTimeout+slack {
				t.Errorf("the stop took %s, want %s", took, shutdownTimeout)
			}
		})
	}
}

// checkEnded returns an error if the process still runs its own code. The kernel keeps a process
// after its exit while one of its threads is blocked in a write.
func (n *Node) checkEnded() error {
	threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.Pid()))
	for _, path := range threads {
		if stat, _ := os.ReadFile(path); len(stat) > 0 && !deadOrBlocked.Match(stat) {
			return fmt.Errorf("%s has not stopped: %.40s", n.Addr, stat)
		}
	}
	return err
}

var deadOrBlocked = regexp.MustCompile(`\) [DXZ] `)

func TestProcessReleasedLockDoesNotReturnFromReadOnlyDisk(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	for _, journal := range effort.Of([]string{"on"}, []string{"on", "fsync"}) {
		t.Run(journal, func(t *testing.T) {
			t.Parallel()
			n, disk := startOnDisk(t, "failure_timeout 2s\njournal "+journal)
			old := n.awaitToken("A 600 try key")
			disk.TurnReadOnly()
			// The node may refuse or delay both requests.
			conn := n.send(fmt.Sprintf("R %d key\nA 600 1 key", old))
			_ = conn.SetDeadline(time.Now().Add(effort.Of(2*time.Second, 15*time.Second)))
			var newer uint64
			for replies, count := bufio.NewScanner(conn), 0; count < 2 && replies.Scan(); count++ {
				t.Log(replies.Text())
				_, _ = fmt.Sscanf(replies.Text(), "A %d", &newer)
			}
			n.Kill()
			disk.Reboot()
			n.Start()
			n.awaitReady()
			if reply, err := n.ask(Timeout, fmt.Sprintf("K %d 600 key", old)); err != nil || newer != 0 && reply[0] == 'K' {
				t.Errorf("renewing the released lock after the grant of %d: got %q and the error %v", newer, reply, err)
			}
		})
	}
}

func TestProcessStopsOnAFullDiskKeepAllLocks(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	for _, journal := range effort.Of([]string{"on"}, []string{"on", "fsync"}) {
		t.Run(journal, func(t *testing.T) {
			t.Parallel()
			n, disk := startOnDisk(t, "journal "+journal)
			tokens := map[string]uint64{"before": n.awaitToken("A 600 try before")}
			disk.Fill()
			for i := range 20 { // They outgrow the first segment.
				key := fmt.Sprint(i, strings.Repeat("k", 900))
				tokens[key] = n.awaitToken("A 600 try " + key)
			}
			n.wantLogged(`"event":"journal-failed"`)

			for range 2 {
				disk.Fill()
				n.Stop()
				n.Start()
				n.wantLogged("serving initial configuration")
				for key, token := range tokens {
					if got := n.awaitToken("Q " + key); got != token {
						t.Errorf("%.10s has the token %d, want %d", key, got, token)
					}
				}
			}
			poll.UntilNil(t, func() error { return containsAll(n.metrics(), "caddy_lock_locks_in_doubt 0") })
		})
	}
}

func TestProcessFreesADiskFromWhichItsDataHasMovedOn(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	n, _ := startOnDisk(t, "")
	n.awaitToken("A 600 try held")
	second := realdisk.Mount(t, n.Path("second"))
	realdisk.Mount(t, n.Path("third"))

	link := filepath.Join(n.DataDir(), "lock")
	from := link
	for _, to := range []string{n.Path("second/lock"), n.Path("third/lock")} {
		n.Signal(syscall.SIGSTOP) // Otherwise the node could write a new folder before the link is there.
		err := errors.Join(os.CopyFS(to, os.DirFS(from)), os.RemoveAll(from), os.RemoveAll(link), os.Symlink(to, link))
		n.Signal(syscall.SIGCONT)
		if err != nil {
			t.Fatal(err)
		}
		poll.Until(t, "the node has locked its file at "+to, n.hasFileLock)
		from = to
	}
	second.Reboot() // It fails if the disk stays busy.
}

// nobody is the ID of a user without rights.
const nobody = 65534

func TestProcessDataOfRootStopsTheStart(t *testing.T) {
	effort.SkipIfQuick(t)
	platform.SkipUnlessRootOver(t, nobody)
	type setup struct {
		journal string
		killed  bool
		// userFirst reports whether the user has run the node before root did.
		userFirst bool
	}
	quick := []setup{{"on", true, true}}
	full := append(quick, []setup{{"on", true, false}, {"on", false, true}, {"fsync", true, true}, {"off", false, true}, {"off", false, false}}...)
	for _, s := range effort.Of(quick, full) {
		t.Run(fmt.Sprintf("%+v", s), func(t *testing.T) {
			t.Parallel()
			n := New(t, Config{Size: 1, Options: "journal " + s.journal}).Nodes[0]
			if s.userFirst {
				n.giveToNobody("")
				n.startAsNobody()
				n.awaitToken("A 600 try first")
				n.wantLogged("serving initial configuration")
				n.Stop()
			}
			n.Start()
			token := n.awaitToken("A 600 try held")
			if s.killed {
				n.Kill()
			} else {
				n.Stop()
			}
			n.giveToNobody(n.DataDir())
			logged := len(n.Log())
			n.startAsNobody()
			poll.UntilNil(t, func() error {
				if reply, _ := n.ask(time.Second, "Q held"); strings.HasPrefix(reply, "Q ") {
					t.Fatalf("the node serves without its data: %s", reply)
				}
				if n.Running() {
					return errors.New("the node runs without its data")
				}
				return nil
			})
			if err := containsAll(n.Log()[logged:], n.DataDir(), "root"); err != nil || n.server.Cmd.ProcessState.Success() {
				t.Errorf("got %s, want an error that names the file and its owner: %v", n.server.Cmd.ProcessState, err)
			}

			n.giveToNobody("")
			n.startAsNobody()
			if got := n.awaitToken("Q held"); got != token {
				t.Errorf("after the repair, got the token %d, want %d", got, token)
			}
		})
	}
}

// giveToNobody changes the owner of the node's home directory, except for the directory skip.
func (n *Node) giveToNobody(skip string) {
	n.tb.Helper()
	if err := filepath.WalkDir(n.Dir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if path == skip {
			return fs.SkipDir
		}
		return os.Lchown(path, nobody, nobody)
	}); err != nil {
		n.tb.Fatal(err)
	}
}

func (n *Node) startAsNobody() {
	n.tb.Helper()
	n.server = n.Launch(n.Path("Caddyfile"), func(cmd *exec.Cmd) {
		// Only root may enter the directory of a test binary.
		program, err := os.Open(cmd.Path)
		if err != nil {
			n.tb.Fatal(err)
		}
		n.tb.Cleanup(func() { _ = program.Close() })
		cmd.Path, cmd.ExtraFiles, cmd.Dir = "/proc/self/fd/3", []*os.File{program}, n.Dir
		cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}}
	})
}
