package clustertest

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/gofrs/flock"
	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// limitedSite is a Caddy whose site lets one request pass at a time. The node's address is that of a lock listener,
// if the configuration has one.
type limitedSite struct {
	*Node
	t             *testing.T
	addr, backEnd string
	// arrived receives each request for /stay, which then stays at the back end until the test ends.
	arrived chan struct{}
}

func newLimitedSite(t *testing.T) *limitedSite {
	effort.SkipIfQuick(t)
	s := &limitedSite{Node: newNode(t, ports.Free(t)), t: t, addr: ports.Free(t), arrived: make(chan struct{}, 2)}
	backEnd := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/stay" {
			s.arrived <- struct{}{}
			<-t.Context().Done()
		}
	}))
	t.Cleanup(backEnd.Close)
	s.backEnd = backEnd.Listener.Addr().String()
	return s
}

// configure writes the Caddyfile. A semicolon stands for a line break.
func (s *limitedSite) configure(lease, global, directives string) *limitedSite {
	site := fmt.Sprintf("http://%s {;bind 127.0.0.1;lock gpu {;lease %s;wait try;};%s;reverse_proxy %s;};", s.addr, lease, directives, s.backEnd)
	s.Write(strings.ReplaceAll("{;admin "+s.Admin()+";"+global+";};"+site, ";", "\n"))
	return s
}

func (s *limitedSite) listener() string { return "layer4 {;" + s.Addr + " {;route {;lock;};};}" }

func (s *limitedSite) run() *limitedSite {
	s.server = s.Launch(s.Path("Caddyfile"))
	s.awaitStarted()
	return s
}

// startLimitedSite starts a site with a short lease, and lets one request pass.
func startLimitedSite(t *testing.T) *limitedSite {
	s := newLimitedSite(t).configure("1s", "", "").run()
	s.await(200, "")
	return s
}

func (s *limitedSite) check(path string, status int, text string) error {
	request, _ := http.NewRequestWithContext(s.t.Context(), http.MethodGet, "http://"+s.addr+path, nil)
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	body, _ := io.ReadAll(response.Body)
	if response.StatusCode != status || !strings.Contains(string(body), text) {
		return fmt.Errorf("got %d %q, want %d %q", response.StatusCode, body, status, text)
	}
	return nil
}

func (s *limitedSite) await(status int, text string) {
	s.t.Helper()
	caddytest.Await(s.t, func() error { return s.check("/", status, text) })
}

func (s *limitedSite) wantSlotTaken() {
	s.t.Helper()
	if err := s.check("/", 429, "All slots are in use"); err != nil {
		s.t.Fatal(err)
	}
}

func (s *limitedSite) awaitStatus(text string) (status string) {
	s.t.Helper()
	caddytest.Await(s.t, func() (err error) {
		status, err = s.AdminRequest(Timeout, http.MethodGet, "/lock/status", "")
		if err == nil && !strings.Contains(status, text) {
			err = fmt.Errorf("the status lacks %q: %s", text, status)
		}
		return err
	})
	return status
}

// syncFrom copies another site's data directory as rsync does, which renames each file into its place.
func (s *limitedSite) syncFrom(other *limitedSite) {
	s.t.Helper()
	err := fs.WalkDir(os.DirFS(other.DataDir()), ".", func(name string, entry fs.DirEntry, err error) error {
		to := filepath.Join(s.DataDir(), name)
		if err != nil {
			return err
		}
		if entry.IsDir() {
			return os.MkdirAll(to, 0o700)
		}

		content, err := os.ReadFile(filepath.Join(other.DataDir(), name))
		if os.IsNotExist(err) {
			return nil // It was a temporary file.
		}
		if err == nil {
			err = os.WriteFile(to+".synced", content, 0o600)
		}
		if err == nil {
			err = os.Rename(to+".synced", to)
		}
		return err
	})
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestSiteAnswersOnACopyOfItsRunningData(t *testing.T) {
	t.Parallel()
	s := newLimitedSite(t).configure("1s", "lock {;long_wait 2s;}", "handle /page/* {;lock_status;}")
	s.syncFrom(startLimitedSite(t))
	s.run().await(200, "")
}

func TestSpareProxyAnswersAfterASyncAndAfterItsRestart(t *testing.T) {
	t.Parallel()
	spare := startLimitedSite(t)
	spare.syncFrom(startLimitedSite(t))
	status := spare.awaitStatus("data-replaced")
	spare.await(200, "")
	poll.Until(t, "the site has locked the copied file", spare.hasFileLock)
	if text := status + spare.Log(); strings.Contains(text, "grants no locks") {
		t.Errorf("the node says that it grants no locks: %s", text)
	}

	spare.Stop()
	spare.run().await(200, "")
}

func TestSiteAnswersWithADamagedManifest(t *testing.T) {
	t.Parallel()
	s := startLimitedSite(t)
	s.Stop()
	if err := os.WriteFile(filepath.Join(s.DataDir(), "lock", "journal", "manifest"), []byte(strings.Repeat("damage", 6000)), 0o600); err != nil {
		t.Fatal(err)
	}
	s.run().await(200, "")
	s.awaitStatus(`"problems":[]`)
	if !strings.Contains(s.Log(), "manifest is damaged") {
		t.Error("the log does not name the damage")
	}
}

// failWrites makes every write of the process to a file fail, also one of root.
func (s *limitedSite) failWrites() {
	if err := unix.Prlimit(s.Pid(), unix.RLIMIT_FSIZE, new(unix.Rlimit), nil); err != nil {
		s.t.Fatal(err)
	}
}

func TestSiteAnswersWhileItsDiskTakesNoWrites(t *testing.T) {
	t.Parallel()
	s := startLimitedSite(t)
	s.failWrites()
	s.await(200, "")
	s.awaitStatus("journal-fails")
	s.await(200, "")
}

// hasFileLock reports whether a second process would fail to start on the node's data.
func (n *Node) hasFileLock() bool {
	file := flock.New(filepath.Join(n.DataDir(), "lock", "node.lock"), flock.SetFlag(os.O_RDONLY))
	defer file.Unlock()
	isFree, err := file.TryLock()
	return !isFree && err == nil
}

// A copy without the folder lock is what the manual advises. Not even root can create a folder in /proc.
func TestSiteStartsAlthoughItCannotCreateItsFolder(t *testing.T) {
	t.Parallel()
	s := newLimitedSite(t).configure("1s", "", "")
	folder := filepath.Join(s.DataDir(), "lock")
	if err := errors.Join(os.MkdirAll(s.DataDir(), 0o700), os.Symlink("/proc/no-such-folder", folder)); err != nil {
		t.Fatal(err)
	}
	s.run().await(200, "")
	s.awaitStatus("journal-fails")

	s.configure("1s", s.listener(), "")
	if out, _ := s.Command("reload", "--config", s.Path("Caddyfile"), "--address", s.Admin()).CombinedOutput(); !strings.Contains(string(out), "could not create its files") {
		t.Fatalf("the node has taken a door without its file lock: %s", out)
	}
	s.await(200, "")

	if err := os.Remove(folder); err != nil {
		t.Fatal(err)
	}
	poll.Until(t, "the site has its file lock", s.hasFileLock)

	s.Kill()
	s.run().await(200, "") // It waits for a lease if its journal was not open yet.
	nodetest.Dial(t, s.Addr).Acquire("5", "key")
}

// mount mounts a file system at the site's data directory until the test ends.
func (s *limitedSite) mount(source, kind string, flags uintptr, options string) {
	s.t.Helper()
	if err := os.MkdirAll(s.DataDir(), 0o700); err != nil {
		s.t.Fatal(err)
	}
	if err := unix.Mount(source, s.DataDir(), kind, flags, options); err != nil {
		s.t.Skipf("this test needs the right to mount: %v", err)
	}
	s.t.Cleanup(func() { _ = unix.Unmount(s.DataDir(), unix.MNT_DETACH) })
}

func (s *limitedSite) remount(flags uintptr) {
	s.t.Helper()
	if err := unix.Mount("", s.DataDir(), "", unix.MS_REMOUNT|unix.MS_BIND|flags, ""); err != nil {
		s.t.Fatal(err)
	}
}

// startLockServer starts a site with a lock listener, at which a client holds the key "held".
func startLockServer(t *testing.T) *limitedSite {
	s := newLimitedSite(t)
	s.configure("1s", s.listener(), "").run()
	nodetest.Dial(t, s.Addr).Acquire("3600", "held")
	return s
}

// The site reads the certificates of another Caddy, which must be able to restart.
func TestSiteOnAReadOnlyMountLeavesTheFileLockToTheOwner(t *testing.T) {
	t.Parallel()
	owner := startLockServer(t)
	owner.Stop()
	s := newLimitedSite(t).configure("1s", "", "")
	s.mount(owner.DataDir(), "", unix.MS_BIND, "")
	s.remount(unix.MS_RDONLY)
	s.run().await(200, "")

	time.Sleep(2 * time.Second) // The site tries each second, and a failed try leaves no trace to poll for.
	owner.run().Stop()

	s.remount(0)
	poll.Until(t, "the site has its file lock", s.hasFileLock)
}

func TestWrongMountOverARunningServerCanBeUndone(t *testing.T) {
	t.Parallel()
	other := startLockServer(t)
	other.Stop()
	s := startLockServer(t)
	s.mount(other.DataDir(), "", unix.MS_BIND, "")
	s.awaitStatus("data-replaced")

	time.Sleep(2 * time.Second) // The server looks at its lock file each second, which leaves no trace to poll for.
	poll.UntilNil(t, func() error { return unix.Unmount(s.DataDir(), 0) })
	s.await(200, "")
}

func TestLockServerStartsOnAReadOnlyDisk(t *testing.T) {
	t.Parallel()
	s := startLockServer(t)
	s.Stop()
	s.mount(s.DataDir(), "", unix.MS_BIND, "")
	s.remount(unix.MS_RDONLY)
	s.run().awaitStatus("read-only file system")
	if !s.hasFileLock() {
		t.Error("the server runs without its file lock")
	}
}

// A container's writable layer lies over the data of a lock server that goes on granting.
func TestSiteInAnOverlayOverARunningServerWaitsAtItsDoor(t *testing.T) {
	t.Parallel()
	upper, work := t.TempDir(), t.TempDir()
	server := startLockServer(t)
	s := newLimitedSite(t).configure("1s", "", "")
	s.mount("overlay", "overlay", 0, fmt.Sprintf("lowerdir=%s,upperdir=%s,workdir=%s", server.DataDir(), upper, work))
	s.run()
	nodetest.Dial(t, server.Addr).Acquire("3600", "later")

	s.configure("1s", s.listener(), "").Reload()
	s.awaitStatus("was copied")
	s.await(503, "")
}

func TestSiteOnACopyOfItsOwnDataServesAfterAReloadWithADoor(t *testing.T) {
	t.Parallel()
	s := newLimitedSite(t).configure("1s", "", "")
	s.syncFrom(startLimitedSite(t))
	s.run().await(200, "")
	s.awaitStatus(`"problems":[]`)

	s.configure("1s", s.listener(), "").Reload()
	s.awaitStatus("was copied")
	s.await(200, "")
	nodetest.Dial(t, s.Addr).Acquire("5", "key")
}

func TestSiteThatIsNotPrivateNamesTheCauseOfIts503(t *testing.T) {
	t.Parallel()
	for name, reconfigure := range map[string]func(*limitedSite){
		"listener": func(s *limitedSite) { s.configure("1s", s.listener(), "") },
		"lock_api": func(s *limitedSite) { s.configure("1s", "", "handle_path /api/* {;lock_api;}") },
		"fsync":    func(s *limitedSite) { s.configure("1s", "lock {;journal fsync;}", "") },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := startLimitedSite(t)
			s.syncFrom(startLimitedSite(t))
			s.awaitStatus("still limits requests")

			reconfigure(s)
			s.Reload()
			s.awaitStatus("grants no locks")
			s.await(503, "data was replaced")
		})
	}
}

func TestSiteWithAListenerNamesItsFailingDiskInThe503(t *testing.T) {
	t.Parallel()
	s := newLimitedSite(t)
	s.configure("1s", s.listener(), "").run().await(200, "")
	s.failWrites()
	s.await(503, "cannot write to its disk")
}

func TestRejectedOrValidatedDoorLeavesASitePrivate(t *testing.T) {
	t.Parallel()
	s := startLimitedSite(t)
	s.configure("1s", s.listener(), "")
	if out, err := s.Command("validate", "--config", s.Path("Caddyfile")).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	s.configure("25h", s.listener(), "handle_path /api/* {;lock_api;}")
	if out, _ := s.Command("reload", "--config", s.Path("Caddyfile"), "--address", s.Admin()).CombinedOutput(); !strings.Contains(string(out), "exceeds the max_lease") {
		t.Fatalf("the reload was not rejected: %s", out)
	}

	s.failWrites()
	s.await(200, "")
	s.awaitStatus("journal-fails")
}

// A site without a directory would let a second request reach the back end.
func TestSiteKeepsTheSlotOfARunningRequestThroughARestart(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*Node){"kill": (*Node).Kill, "stop": func(n *Node) { n.Signal(unix.SIGTERM); n.server.Wait() }} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := newLimitedSite(t).configure("1h", "grace_period 100ms", "").run()
			ended := make(chan error)
			go func() { ended <- s.check("/stay", 200, "") }()
			select {
			case <-s.arrived:
			case err := <-ended:
				t.Fatalf("the request has ended early: %v", err)
			}

			end(s.Node)
			<-ended
			s.run().wantSlotTaken()
		})
	}
}

// A site without a directory would ignore the reservation, and one without a journal would lose it in the kill.
func TestReservationOutlastsStartsWithoutTheListener(t *testing.T) {
	t.Parallel()
	s := newLimitedSite(t)
	s.configure("1s", s.listener(), "").run()
	token := nodetest.Dial(t, s.Addr).Acquire("3600", "gpu")
	s.Stop()

	s.configure("1s", "", "")
	for range 2 {
		s.run().wantSlotTaken()
		s.Kill()
	}

	s.configure("1s", s.listener(), "").run()
	nodetest.Dial(t, s.Addr).ExpectHolder(token, "gpu")
}
