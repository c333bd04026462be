//go:build unix

package store_test

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/leaks"
	"github.com/caddylock/caddylock/test/memstorage"
)

// requestLease is the lease of a private node's directives, and withDoor the value for any other node.
const (
	requestLease = 30 * time.Second
	withDoor     = 0
)

// startAt starts a node on a real directory, and waits until its journal is open.
func startAt(t *testing.T, dir string, lease time.Duration, changes ...func(*hosttest.Host)) *hosttest.Host {
	t.Helper()
	h := hosttest.NewHost(t)
	h.Options.RequestLease = lease
	for _, change := range changes {
		change(h)
	}

	settings := h.Settings()
	settings.Journal = replication.JournalIn(dir)
	must(t, h.Node.Start(context.Background(), settings))
	synctest.Wait()
	return h
}

func withFsync(h *hosttest.Host) { h.Options.Journal = replication.JournalFsync }

func acquire(h *hosttest.Host, lease, key string) {
	h.TB.Helper()
	c := h.Connect()
	defer c.HangUp()
	c.Acquire(lease, key)
}

// copyOfRunning returns a copy of the directory of a running node, which has granted one lease.
func copyOfRunning(t *testing.T, writer time.Duration, lease string) (dir string) {
	t.Helper()
	original, dir := filepath.Join(t.TempDir(), "original"), filepath.Join(t.TempDir(), "copy")
	h := startAt(t, original, writer)
	acquire(h, lease, "held")
	synctest.Wait()
	copyApart(t, original, dir)
	h.Kill()
	return dir
}

func damageManifest(t *testing.T, dir string) string {
	t.Helper()
	must(t, os.WriteFile(filepath.Join(dir, "manifest"), []byte(strings.Repeat("damage", 6000)), 0o600))
	return dir
}

// expectWait checks for how long a node grants nothing from now on.
func expectWait(h *hosttest.Host, want time.Duration) {
	h.TB.Helper()
	var got time.Duration
	if doubt := h.Node.Status().Doubt; doubt != nil {
		got = doubt.Wait
	}
	if (got-want).Abs() > time.Second || h.Node.Serving() != (want == 0) {
		h.TB.Fatalf("the node waits for %s, and serving is %t; want a wait of %s", got, h.Node.Serving(), want)
	}
}

const maxLease = 24 * time.Hour

func TestWaitOfANodeWithoutADoorDependsOnWhoWroteItsData(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		writer  time.Duration
		lease   string
		damaged bool
		want    time.Duration
	}{
		"a site's copy":                        {requestLease, "5", false, requestLease},
		"a site's copy with a longer lease":    {requestLease, "600", false, 10 * time.Minute},
		"a lock server's copy":                 {withDoor, "5", false, maxLease},
		"a damaged manifest":                   {requestLease, "5", true, requestLease},
		"a damaged manifest and a reservation": {withDoor, "3600", true, time.Hour},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			dir := copyOfRunning(t, c.writer, c.lease)
			if c.damaged {
				damageManifest(t, dir)
			}

			// Each start rewrites the manifest, and none may change the wait.
			h := startAt(t, dir, requestLease)
			expectWait(h, c.want)
			h.Kill()
			h = startAt(t, dir, requestLease)
			expectWait(h, c.want)
			h.MustStop()
			h = startAt(t, dir, requestLease)
			expectWait(h, c.want)
			expectKeys(t, h.Node, "held")
			h.Kill()
		})
	}
}

func TestSitesCopyWaitsForMaxLeaseUnlessItsNodeIsPrivate(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		expectWait(startAt(t, copyOfRunning(t, requestLease, "5"), withDoor), maxLease)
		expectWait(startAt(t, copyOfRunning(t, requestLease, "5"), requestLease, withFsync), maxLease)
	})
}

// shortWaits are the directories for which a private node waits only one lease. Each can hide a reservation,
// because the original of a site's copy may have got a door since.
var shortWaits = map[string]func(*testing.T) string{
	"a site's copy":      func(t *testing.T) string { return copyOfRunning(t, requestLease, "5") },
	"a damaged manifest": func(t *testing.T) string { return damageManifest(t, copyOfRunning(t, withDoor, "5")) },
}

func expectNoWarningOfASecondHolder(h *hosttest.Host) {
	h.TB.Helper()
	if slices.ContainsFunc(h.Warnings(), func(line string) bool { return strings.Contains(line, "grants their keys anyway") }) {
		h.TB.Errorf("the log warns of a second holder: %q", h.Warnings())
	}
}

func TestSiteReportsNoDoubtAfterOneLease(t *testing.T) {
	t.Parallel()
	for name, newDir := range shortWaits {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := startAt(t, newDir(t), requestLease)
			if lasts := h.Node.Status().Doubt.Lasts; (lasts - requestLease).Abs() > time.Second {
				t.Errorf("the doubt is said to last %s, want %s", lasts, requestLease)
			}

			time.Sleep(requestLease + time.Second)
			if doubt := h.Node.Status().Doubt; doubt != nil {
				t.Errorf("got the doubt %+v", doubt)
			}
			expectNoWarningOfASecondHolder(h)

			_, err := h.Node.Recover(replication.RecoveryRequest{})
			must(t, err)
			h.Node.OpenDoor()
			acquire(h, "5", "free")
		})
	}
}

// doors are the ways in which a running node stops being private.
var doors = map[string]func(*hosttest.Host){
	"an early connection": func(h *hosttest.Host) { h.Node.OpenDoor() },
	"a reload":            func(h *hosttest.Host) { h.Options.RequestLease = withDoor; h.Reload() },
	"a reload that is taken back": func(h *hosttest.Host) {
		h.Options.RequestLease = withDoor
		h.Reload()
		h.Options.RequestLease = requestLease
		h.Reload()
	},
	"journal fsync": func(h *hosttest.Host) { withFsync(h); h.Reload() },
}

func TestDoorWaitsForTheLocksThatAShortWaitMayHide(t *testing.T) {
	t.Parallel()
	for door, open := range doors {
		for _, passed := range []time.Duration{requestLease / 2, 2 * requestLease} {
			hosttest.BubbleRun(t, door+" after "+passed.String(), func(t *testing.T) {
				h := startAt(t, shortWaits["a damaged manifest"](t), requestLease)
				time.Sleep(passed)
				expectWait(h, max(0, requestLease-passed))

				open(h)
				expectWait(h, maxLease-passed)
			})
		}
	}
}

func TestDoorOnASitesOwnCopyServesAfterTheShortWaitAndReportsTheDoubt(t *testing.T) {
	t.Parallel()
	ways := maps.Clone(doors)
	ways["no door"] = func(*hosttest.Host) {}
	for way, open := range ways {
		hosttest.BubbleRun(t, way, func(t *testing.T) {
			dir := shortWaits["a site's copy"](t)
			h := startAt(t, dir, requestLease)
			time.Sleep(requestLease / 2)
			open(h)
			expectWait(h, requestLease/2)

			time.Sleep(requestLease)
			expectWait(h, 0)
			if isReported := h.Node.Status().Doubt != nil; isReported == (way == "no door") {
				t.Errorf("the doubt is reported: %t", isReported)
			}

			h.MustStop()
			h = startAt(t, dir, withDoor)
			acquire(h, "5", "free")
			if h.Node.Status().Doubt == nil {
				t.Error("a start with a door reports no doubt")
			}
		})
	}
}

// The longest lease has ended for the journal, so only the manifest knows that the original grants such leases.
func TestShortWaitCoversTheLongestLeaseOfTheManifest(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		original, dir := filepath.Join(t.TempDir(), "original"), filepath.Join(t.TempDir(), "copy")
		h := startAt(t, original, requestLease)
		c := h.Connect()
		c.Release(c.Acquire("600", "long"), "long")
		c.HangUp()
		synctest.Wait()
		copyApart(t, original, dir)
		h.Kill()

		h = startAt(t, dir, requestLease)
		expectKeys(t, h.Node)
		expectWait(h, 10*time.Minute)
	})
}

func TestPrivateNodeWithoutAJournalReportsItsCrash(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		dir, withoutJournal := t.TempDir(), func(h *hosttest.Host) { h.Options.Journal = replication.JournalOff }
		h := startAt(t, dir, requestLease, withoutJournal)
		acquire(h, "30", "slot")
		synctest.Wait()
		h.Kill()

		if h = startAt(t, dir, requestLease, withoutJournal); h.Node.Status().Doubt == nil {
			t.Error("the node grants without its slot, and reports no doubt")
		}
	})
}

func TestStartWithADoorWaitsForTheLocksThatADamagedManifestMayHide(t *testing.T) {
	t.Parallel()
	for _, recovers := range []bool{false, true} {
		hosttest.Bubble(t, func(t *testing.T) {
			dir := damageManifest(t, copyOfRunning(t, withDoor, "5"))
			h := startAt(t, dir, requestLease)
			time.Sleep(time.Minute)
			h.MustStop()

			h = startAt(t, dir, requestLease)
			expectWait(h, 0)
			want := maxLease - time.Minute
			if recovers {
				_, err := h.Node.Recover(replication.RecoveryRequest{})
				must(t, err)
				want = 0
			}
			h.MustStop()
			h = startAt(t, dir, withDoor)
			expectWait(h, want)
			expectNoWarningOfASecondHolder(h)
		})
	}
}

func TestCopyOfANodeThatOnceHadADoorWaitsForMaxLease(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		original, dir := filepath.Join(t.TempDir(), "original"), filepath.Join(t.TempDir(), "copy")
		h := startAt(t, original, requestLease)
		h.Node.OpenDoor()
		h.Reload()
		synctest.Wait()
		copyApart(t, original, dir)
		expectWait(startAt(t, dir, requestLease), maxLease)
	})
}

func TestNodeWithPeersIsNotPrivate(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartCluster(t, 2, func(o *replication.Options) { o.RequestLease = requestLease })
		if options := nodes[0].Node.Options(); options.Private() {
			t.Error("the node is private")
		}
	})
}

func expectNoClaimOfAStall(h *hosttest.Host) {
	h.TB.Helper()
	if status := h.Node.Status().Journal; status.Error == "" || status.Stalled || h.Node.DataError() != nil {
		h.TB.Errorf("got the status %+v, want an error without a stall", status)
	}
	if slices.ContainsFunc(h.Warnings(), func(line string) bool { return strings.Contains(line, "grants no locks") }) {
		h.TB.Errorf("the log says that the node grants no locks: %q", h.Warnings())
	}
}

func expectStall(h *hosttest.Host, cause error) {
	h.TB.Helper()
	if got := h.Node.DataError(); h.Node.Serving() || got != cause { //nolint:errorlint // the error is not wrapped
		h.TB.Errorf("serving is %t and the error is %v, want a stall with %v", h.Node.Serving(), got, cause)
	}
}

func TestPrivateNodeGrantsAmongForeignDataUntilItGetsADoor(t *testing.T) {
	t.Parallel()
	for name, open := range doors {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			base := t.TempDir()
			path := func(dir string) string { return filepath.Join(base, dir) }
			server := startAt(t, path("other"), withDoor)
			acquire(server, "3600", "reserved")
			server.MustStop()
			before := contentOf(t, path("other"))

			h := startAt(t, path("data"), requestLease)
			unpackOver(t, path)
			time.Sleep(2 * time.Second)
			acquire(h, "30", "short")
			acquire(h, "120", "long")
			time.Sleep(15 * time.Second)
			acquire(h, "30", "later")
			expectKeys(t, h.Node, "later", "long", "short")
			expectNoClaimOfAStall(h)
			if !h.Node.Status().Journal.Replaced || !h.Warned("data-replaced") {
				t.Error("the node does not report the foreign data")
			}

			open(h)
			expectStall(h, replication.ErrForeignData)
			_ = h.Stop() // It cannot save its locks.
			after := contentOf(t, path("data"))
			delete(after, "/unsaved-locks")
			if !maps.Equal(after, before) {
				t.Error("the node has changed the data")
			}

			next := startAt(t, path("data"), requestLease)
			expectWait(next, 105*time.Second)
			expectKeys(t, next.Node, "reserved")
		})
	}
}

// A node that grants must keep a second process from its path. One that has stopped must not keep a wrong mount busy.
func TestNodeAmongForeignDataClaimsItsPathOnlyWhileItGrants(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		base := t.TempDir()
		path := func(dir string) string { return filepath.Join(base, dir) }
		startAt(t, path("other"), withDoor).MustStop()
		h := startAt(t, path("data"), requestLease)
		unpackOver(t, path)
		time.Sleep(2 * time.Second)

		acquire(h, "30", "slot")
		if !h.Node.Status().Journal.Replaced || !h.Node.ClaimsPath() {
			t.Errorf("the private node claims its path: %t; its journal is %+v", h.Node.ClaimsPath(), h.Node.Status().Journal)
		}

		h.Node.OpenDoor()
		expectStall(h, replication.ErrForeignData)
		if h.Node.ClaimsPath() {
			t.Error("the node grants nothing, but claims its path")
		}
		h.Kill()
	})
}

func TestPrivateNodeGrantsOnAFailingDiskUntilItGetsADoor(t *testing.T) {
	t.Parallel()
	for name, open := range doors {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalOn)
			h.Options.RequestLease = requestLease
			acquire(h.start().Host, "10", "first")

			h.disk.FailAll(syscall.EIO)
			for _, lease := range []string{"10", "30", "600"} {
				acquire(h.Host, lease, lease)
				time.Sleep(time.Second)
			}
			expectNoClaimOfAStall(h.Host)

			open(h.Host)
			expectStall(h.Host, replication.ErrDiskFails)
			h.disk.FailAll(nil)
			time.Sleep(15 * time.Second)
			acquire(h.Host, "30", "last")
			h.image().expect(t, "30", "600", "last")
		})
	}
}

func TestPrivateNodeStartsOnADiskThatTakesNoWrites(t *testing.T) {
	t.Parallel()
	for _, cause := range []error{syscall.EROFS, syscall.EACCES, syscall.ENOSPC} {
		hosttest.BubbleRun(t, cause.Error(), func(t *testing.T) {
			server := newJournalHost(t, replication.JournalOn).start()
			acquire(server.Host, "3600", "reserved")
			server.MustStop()

			h := server.image().host(t)
			h.Options.RequestLease = requestLease
			h.disk.FailWrites(cause)
			h.Storage.BreakAt("store", memstorage.Any, memstorage.Fails)
			h.start()
			time.Sleep(5 * time.Second)
			acquire(h.Host, "30", "slot")
			expectKeys(t, h.Node, "reserved", "slot")
			expectNoClaimOfAStall(h.Host)
		})
	}
}

func TestPrivateNodeGrantsOnADiskThatWasAlwaysFull(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn)
		h.Options.RequestLease = requestLease
		h.disk.Fill(true)
		h.start()
		time.Sleep(5 * time.Second)
		acquire(h.Host, "30", "slot")
	})
}

// The garbage collector would close them too, but perhaps only after the check for leaks.
func TestKilledNodeLeavesNoFileOpen(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		dir := t.TempDir()
		h := startAt(t, dir, requestLease)
		acquire(h, "5", "held")
		h.Kill()

		for _, open := range leaks.Descriptors() {
			if strings.Contains(open, dir) {
				t.Errorf("descriptor %s is still open", open)
			}
		}
	})
}
