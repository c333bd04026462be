package replication

import (
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/test/memdisk"
)

// journalHost is a host whose node has a journal in memory.
type journalHost struct {
	*host
	disk *memdisk.Dir
	// reboots counts the starts of the machine after its first.
	reboots uint64
	// holdsBack delays the goroutines that the node starts by a second.
	holdsBack atomic.Bool
	// small is World.SmallJournal.
	small int64
	// tablesAhead is how far the tables' clock is ahead of the node's, as after leaving a quorum.
	tablesAhead time.Duration
}

func newJournalHost(tb testing.TB, mode JournalMode) *journalHost {
	h := &journalHost{host: newHost(tb), disk: new(memdisk.Dir)}
	h.options.Journal = mode
	return h
}

func (h *journalHost) start() *journalHost {
	h.tb.Helper()
	if err := h.tryStart(); err != nil {
		h.tb.Fatalf("starting the node: %v", err)
	}
	return h
}

func (h *journalHost) tryStart() error {
	world, settings := realWorld(), h.settings()
	world.SmallJournal, settings.Journal = h.small, h.disk
	world.Runtime.Boot = 1 + h.reboots
	world.Runtime.Go = func(f func()) {
		if h.holdsBack.Load() {
			time.AfterFunc(time.Second, f)
		} else {
			go f()
		}
	}
	h.replaceNode(world)
	if h.tablesAhead != 0 {
		h.node.shards.StopClock(h.node.env.Now() + lockcore.Instant(h.tablesAhead))
		h.node.shards.StartClock()
	}
	return h.node.Start(context.Background(), settings)
}

// image is what a crash leaves on a host's disk.
type image struct {
	disk    *memdisk.Dir
	storage *fakeStorage
}

// image returns the files as they are now. The node goes on, because Kill would write its backlog.
func (h *journalHost) image() image { return image{h.disk.Fork(), h.storage.copy()} }

// withoutPower drops all writes that were not synced.
func (i image) withoutPower() image {
	i.disk = i.disk.Fork()
	i.disk.LosePower(func() bool { return false })
	return i
}

// host returns a host with a copy of these files. Its node is not started.
func (i image) host(tb testing.TB) *journalHost {
	h := newJournalHost(tb, JournalOn)
	h.disk, h.storage = i.disk.Fork(), i.storage.copy()
	return h
}

// expect checks that a node that starts from the image holds exactly these keys.
func (i image) expect(tb testing.TB, keys ...string) {
	tb.Helper()
	h := i.host(tb).start()
	defer h.kill()
	expectKeys(tb, h.node, keys...)
	if doubt := h.node.Status().Doubt; doubt != nil || h.warned("journal-damaged") {
		tb.Errorf("got the doubt %+v and the warnings %q, want no loss", doubt, h.warnings())
	}
}

// expectLoss checks that a node that starts from the image has no locks, and says so.
func (i image) expectLoss(tb testing.TB) {
	tb.Helper()
	h := i.host(tb).start()
	defer h.kill()
	if expectKeys(tb, h.node); h.node.Status().Doubt == nil {
		tb.Error("the node is not in doubt")
	}
}

func locksOf(n *Node) map[string]lockcore.Held {
	locks := map[string]lockcore.Held{}
	n.Walk(func(h *lockcore.Held) { locks[string(h.Key)] = *h }, func(*lockcore.Waiting) {})
	return locks
}

func expectKeys(tb testing.TB, n *Node, want ...string) {
	tb.Helper()
	if got := slices.Sorted(maps.Keys(locksOf(n))); !slices.Equal(got, want) {
		tb.Errorf("got the locks %q, want %q", got, want)
	}
}

// grantAndRelease leaves the key "held" locked. The release of "released" is in the log.
func (h *journalHost) grantAndRelease() {
	c := h.connect()
	token := c.Acquire("600", "released")
	c.Acquire("600", "held")
	c.Call("R " + token + " released")
}

func (h *journalHost) setMode(mode JournalMode) {
	h.options.Journal = mode
	h.reload()
}

func (h *journalHost) diskBytes() (size int) {
	for name, file := range h.disk.Files() {
		if name != "max-lease" {
			size += len(file)
		}
	}
	return size
}

// spyConn calls a function before each write to the client.
type spyConn struct {
	halfCloser
	beforeWrite func()
}

func (c spyConn) Write(b []byte) (int, error) {
	c.beforeWrite()
	return c.halfCloser.Write(b)
}
