package caddymodule

import (
	"errors"
	"net"
	"os"
	"runtime"
	"testing"
	"testing/synctest"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// newApp is an app with default options, outside of Caddy.
func newApp(t *testing.T, h *host) *App {
	t.Helper()
	s, err := new(App).resolve(1000, zap.NewNop())
	must(t, err)
	// Shutdown does not wait for slow storage, so a write to a file could race with the removal of the
	// test's directory.
	s.storage = &memstorage.Storage{IgnoresContext: true}
	s.log = zap.NewNop()
	return &App{host: h, settings: s}
}

// dialHost connects to the host's node without a listener.
func dialHost(t *testing.T, h *host) *nodetest.Caller {
	t.Helper()
	near, far := net.Pipe()
	go func() {
		_ = h.serve(far)
		_ = far.Close()
	}()
	return nodetest.NewCaller(t, near)
}

// Caddy starts apps in random order, so a listener can be there first.
func TestEarlyConnectionIsServedAfterStart(t *testing.T) {
	freshDirs(t)
	bubble(t, func(t *testing.T) {
		h := newHost()
		s := dialHost(t, h)
		s.Expect("A 30 0 k", "E A not-ready k")
		app := newApp(t, h)
		must(t, h.add(app))
		wantLocks(s)
		must(t, h.remove(app))
		s.ExpectClosed()
	})
}

// A configuration that fails to start leaves an unreferenced host. Its clients must reconnect, or
// they would get not-ready forever.
func TestUnstartedHostClosesConnections(t *testing.T) {
	freshDirs(t)
	bubble(t, func(t *testing.T) {
		h := acquireHost()
		s := dialHost(t, h)
		s.Expect("A 30 0 k", "E A not-ready k")
		releaseHost()
		s.ExpectClosed()
	})
}

func TestNewestAppOptionsApply(t *testing.T) {
	freshDirs(t)
	h := newHost()
	var apps []*App
	for _, limit := range []int{1, 2, 3} {
		app := newApp(t, h)
		app.settings.options.MaxKeyBytes = limit
		apps = append(apps, app)
	}
	s := dialHost(t, h)
	wantLongest := func(want int) {
		t.Helper()
		key := "keys"[:want]
		s.Release(s.Acquire("30", key), key)
		s.Expect("A 30 try "+"keys"[:want+1], "E A bad-key "+"keys"[:want+1])
	}
	for i, app := range apps {
		must(t, h.add(app))
		wantLongest(i + 1)
	}
	must(t, h.remove(apps[1])) // an old one
	wantLongest(3)
	must(t, h.remove(apps[2])) // the newest
	wantLongest(1)
	must(t, h.remove(apps[2])) // again, as Cleanup does
	wantLongest(1)
	must(t, h.remove(apps[0]))
	s.ExpectClosed()
}

func TestShutdownIsIdempotent(t *testing.T) {
	freshDirs(t)
	h := newHost()
	old, app := newApp(t, h), newApp(t, h)
	must(t, h.add(old))
	must(t, h.add(app))
	done := make(chan error)
	for range 4 {
		go func() { done <- h.shutdown() }()
	}
	for range 4 {
		must(t, <-done)
	}
	must(t, h.remove(app))
	must(t, h.remove(old))
	file, err := takeFileLock(false)
	must(t, err)
	must(t, file.release())
}

func TestHostRestartsAfterFailedSave(t *testing.T) {
	freshDirs(t)
	reused := newHost()
	for _, h := range []*host{newHost(), reused, reused, newHost()} {
		app := newApp(t, h)
		app.settings.options.Journal = replication.JournalOff
		must(t, h.add(app))
		s := dialHost(t, h)
		s.Acquire("3600", "k")
		must(t, s.Conn.Close())
		app.settings.storage.(*memstorage.Storage).BreakAt("store", memstorage.Any, memstorage.Fails)
		// A file takes the directory's place, because a snapshot there would save the locks too.
		poll.Until(t, "the journal's directory is a file", func() bool {
			return os.RemoveAll(journalDir()) == nil && os.WriteFile(journalDir(), nil, 0o600) == nil
		})

		// The garbage collector would close a forgotten file, and so unlock it.
		defer runtime.KeepAlive(h.fileLock)
		if err := h.remove(app); !errors.Is(err, memstorage.ErrBroken) {
			t.Fatalf("stopping with a broken disk: %v, want %v", err, memstorage.ErrBroken)
		}
		must(t, os.Remove(journalDir()))
	}
}

func TestJournalKeepsLocksAfterFailedSave(t *testing.T) {
	freshDirs(t)
	h := newHost()
	app := newApp(t, h)
	storage := app.settings.storage.(*memstorage.Storage)
	must(t, h.add(app))
	token := dialHost(t, h).Acquire("3600", "k")
	storage.BreakAt("store", memstorage.Any, memstorage.Fails)
	must(t, h.remove(app))

	storage.Repair()
	must(t, h.add(app))
	dialHost(t, h).ExpectHolder(token, "k")
	must(t, h.remove(app))
}

func TestHostRecoversFromFailedStarts(t *testing.T) {
	freshDirs(t)
	h := newHost()
	wantRejected := func(app *App, reason string) {
		t.Helper()
		if err := h.add(app); err == nil {
			t.Fatalf("the node started with %s", reason)
		}
	}
	for range 2 { // The second time, the host has run a node before.
		file, err := takeFileLock(false)
		must(t, err)
		wantRejected(newApp(t, h), "a locked file")
		must(t, file.release())

		must(t, os.WriteFile(nodeFile(".id"), []byte("x"), 0o600))
		wantRejected(newApp(t, h), "a corrupt node ID")
		must(t, os.Remove(nodeFile(".id")))

		wantRejected(&App{host: h, settings: settings{log: zap.NewNop()}}, "no options")

		app := newApp(t, h)
		must(t, h.add(app))
		s := dialHost(t, h)
		wantLocks(s)
		must(t, h.remove(app))
		s.ExpectClosed()
	}
}

func TestNodeIDIsStable(t *testing.T) {
	freshDirs(t)
	file, err := takeFileLock(false)
	must(t, err)
	first, err := loadNodeID(false)
	must(t, err)
	second, err := loadNodeID(false)
	must(t, err)
	if first != second || !validNodeID.MatchString(first) {
		t.Errorf("got node IDs %q and %q, want the same valid ID", first, second)
	}
	must(t, file.release())
}

// blockedLog returns a logger whose writes block until unblock is called.
func blockedLog() (log *zap.Logger, unblock func()) {
	unblocked := make(chan struct{})
	core, _ := observer.New(zap.InfoLevel)
	wait := func(zapcore.Entry) error { <-unblocked; return nil }
	return zap.New(core, zap.Hooks(wait)), func() { close(unblocked) }
}

func TestBlockedOldLogDoesNotDelayNewLog(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		old, unblock := blockedLog()
		defer unblock()
		core, logs := observer.New(zap.InfoLevel)
		before, after := &App{settings: settings{log: old}}, &App{settings: settings{log: zap.New(core)}}
		h := newHost()
		h.nodeSettings([]*App{before}).Log.Info("before")
		synctest.Wait()
		h.nodeSettings([]*App{before, after}).Log.Info("after")
		after.logQueue.Flush()
		if logs.Len() != 1 {
			t.Errorf("new log: got %v, want one line", logs.All())
		}
	})
}
