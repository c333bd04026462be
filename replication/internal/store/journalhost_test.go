package store_test

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
)

// journalHost is a host whose node has a journal in memory.
type journalHost struct {
	*hosttest.Host
	disk *memdisk.Dir
	// reboots counts the starts of the machine after its first.
	reboots uint64
	// wallAhead is the error of the wall clock.
	wallAhead time.Duration
	// holdsBack delays the goroutines that the node starts by a second.
	holdsBack atomic.Bool
	// small is World.SmallJournal.
	small int64
	// tablesAhead is how far the tables' clock is ahead of the node's, as after leaving a quorum.
	tablesAhead time.Duration
}

func newJournalHost(tb testing.TB, mode replication.JournalMode) *journalHost {
	h := &journalHost{Host: hosttest.NewHost(tb), disk: new(memdisk.Dir)}
	h.Options.Journal = mode
	return h
}

func (h *journalHost) start() *journalHost {
	h.TB.Helper()
	if err := h.tryStart(); err != nil {
		h.TB.Fatalf("starting the node: %v", err)
	}
	return h
}

func (h *journalHost) tryStart() error {
	world, settings := hosttest.RealWorld(), h.Settings()
	world.SmallJournal, settings.Journal = h.small, h.disk
	world.Runtime.Boot = 1 + h.reboots
	world.Runtime.Uptime = func() time.Duration { return time.Duration(time.Now().UnixNano()) } // It follows virtual time.
	clock, ahead := world.Runtime.Clock, h.wallAhead
	world.Runtime.Clock = func() (time.Duration, time.Time) {
		mono, wall := clock()
		return mono, wall.Add(ahead)
	}
	world.Runtime.Go = func(f func()) {
		if h.holdsBack.Load() {
			time.AfterFunc(time.Second, f)
		} else {
			go f()
		}
	}
	h.ReplaceNode(world)
	if h.tablesAhead != 0 {
		h.Node.Parts().Shards.StopClock(h.Node.Parts().Env.Now() + lockcore.Instant(h.tablesAhead))
		h.Node.Parts().Shards.StartClock()
	}
	return h.Node.Start(context.Background(), settings)
}

// image is what a crash leaves on a host's disk.
type image struct {
	disk    *memdisk.Dir
	storage *memstorage.Storage
}

// image returns the files as they are now. The node goes on, because Kill would write its backlog.
func (h *journalHost) image() image {
	// A new bound reaches the storage last, so no crash leaves that ahead of the disk.
	storage := h.Storage.Copy()
	return image{h.disk.Fork(), storage}
}

// withoutPower drops all writes that were not synced.
func (i image) withoutPower() image {
	i.disk = i.disk.Fork()
	i.disk.LosePower(func() bool { return false })
	return i
}

// host returns a host with a copy of these files. Its node is not started.
func (i image) host(tb testing.TB) *journalHost {
	h := newJournalHost(tb, replication.JournalOn)
	h.disk, h.Storage = i.disk.Fork(), i.storage.Copy()
	return h
}

// expect checks that a node that starts from the image holds exactly these keys.
func (i image) expect(tb testing.TB, keys ...string) {
	tb.Helper()
	h := i.host(tb).start()
	defer h.Kill()
	expectKeys(tb, h.Node, keys...)
	if doubt := h.Node.Status().Doubt; doubt != nil || h.Warned("journal-damaged") {
		tb.Errorf("got the doubt %+v and the warnings %q, want no loss", doubt, h.Warnings())
	}
}

// expectLoss checks that a node that starts from the image has only these keys, and is in doubt.
func (i image) expectLoss(tb testing.TB, keys ...string) {
	tb.Helper()
	h := i.host(tb).start()
	defer h.Kill()
	expectKeys(tb, h.Node, keys...)
	if h.Node.Status().Doubt == nil {
		tb.Error("the node is not in doubt")
	}
}

func locksOf(n *replication.Node) map[string]lockcore.Held {
	locks := map[string]lockcore.Held{}
	n.Walk(func(h *lockcore.Held) { locks[string(h.Key)] = *h }, func(*lockcore.Waiting) {})
	return locks
}

func expectKeys(tb testing.TB, n *replication.Node, want ...string) {
	tb.Helper()
	if got := slices.Sorted(maps.Keys(locksOf(n))); !slices.Equal(got, want) {
		tb.Errorf("got the locks %q, want %q", got, want)
	}
}

// grantAndRelease leaves the key "held" locked. The release of "released" is in the log.
func (h *journalHost) grantAndRelease() {
	c := h.Connect()
	token := c.Acquire("600", "released")
	c.Acquire("600", "held")
	c.Call("R " + token + " released")
}

func (h *journalHost) setMode(mode replication.JournalMode) {
	h.Options.Journal = mode
	h.Reload()
}

func (h *journalHost) diskBytes() (size int) {
	for name, file := range h.disk.Files() {
		if name != "manifest" && name != "reserve" {
			size += len(file)
		}
	}
	return size
}

// spyConn calls a function before each write to the client.
type spyConn struct {
	hosttest.HalfCloser
	beforeWrite func()
}

func (c spyConn) Write(b []byte) (int, error) {
	c.beforeWrite()
	return c.HalfCloser.Write(b)
}

// fillDisk fills the disk of the journal and the storage, and decides until the journal has failed.
func (h *journalHost) fillDisk() {
	h.disk.Fill(true)
	h.Storage.BreakAt("store", memstorage.Any, memstorage.Fails)
	c := h.Connect()
	token := c.Acquire("1", "filler")
	for h.Node.Status().Journal.Error == "" {
		c.Call("K " + token + " 1 filler")
	}
	c.Call("R " + token + " filler")
}

func (h *journalHost) freeDisk() {
	h.disk.Fill(false)
	h.Storage.Repair()
}

// afterPowerLoss returns a started host whose machine has restarted with only the synced writes.
func (h *journalHost) afterPowerLoss() *journalHost {
	next := h.image().withoutPower().host(h.TB)
	next.reboots = h.reboots + 1
	return next.start()
}

// acceptLoss ends the wait of a node in doubt.
func (h *journalHost) acceptLoss() {
	h.TB.Helper()
	if _, err := h.Node.Recover(replication.RecoveryRequest{}); err != nil {
		h.TB.Fatal(err)
	}
	poll.Until(h.TB, "the node serves", h.Node.Serving)
}
