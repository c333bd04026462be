package store_test

import (
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/internal/store"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memdisk"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
)

func remove(d *memdisk.Dir, names ...string) {
	for _, name := range names {
		_ = d.Remove(name)
	}
}

// A storage need not sync, so a power loss can bring back the files of the last planned stop.
func TestStateFileThatHasReturnedIsNotTakenForTheLatest(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ before, after func(*journalHost) }{
		"a missing snapshot":              {after: func(h *journalHost) { remove(h.disk, "snapshot") }},
		"a damaged snapshot":              {after: func(h *journalHost) { h.disk.Put("snapshot", h.disk.Files()["snapshot"][:40]) }},
		"a missing journal":               {after: func(h *journalHost) { remove(h.disk, "snapshot", "segment-0", "segment-1") }},
		"a missing snapshot and manifest": {after: func(h *journalHost) { remove(h.disk, "snapshot", "manifest") }},
		"a damaged manifest":              {after: func(h *journalHost) { remove(h.disk, "snapshot"); h.disk.Put("manifest", []byte("x")) }},
		"journal off":                     {before: func(h *journalHost) { h.Options.Journal = replication.JournalOff }},
		"a disk that was full":            {before: func(h *journalHost) { h.disk.Fill(true) }},
		"journal off and a damaged manifest": {
			before: func(h *journalHost) { h.Options.Journal = replication.JournalOff },
			after:  func(h *journalHost) { h.disk.Put("manifest", []byte("x")) },
		},
		"journal off and a full disk": {before: func(h *journalHost) {
			h.Options.Journal = replication.JournalOff
			h.disk.Fill(true)
		}},
		"a disk that filled": {after: func(h *journalHost) {
			h.fillDisk()
		}},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalFsync).start()
			h.Connect().Acquire("600", "old")
			h.MustStop()
			stopped := h.Storage.Copy()
			if c.before != nil {
				c.before(h)
			}
			h.start().Connect().Acquire("600", "new")
			if c.after != nil {
				c.after(h)
			}
			next := image{h.disk, stopped}.withoutPower().host(t)
			next.Options.Journal = h.Options.Journal
			doubt := next.start().Node.Status().Doubt
			if doubt == nil || doubt.Waits() != (h.Options.Journal == replication.JournalFsync) {
				t.Errorf("got the doubt %+v and the warnings %q", doubt, next.Warnings())
			}
		})
	}
}

func TestPlannedStopMakesUpForALostJournal(t *testing.T) {
	t.Parallel()
	for name, stop := range map[string]func(*journalHost){
		"a failed disk": func(h *journalHost) {
			h.disk.FailWrites(memstorage.ErrBroken)
			h.MustStop()
		},
		"a disk that failed at the start": func(h *journalHost) {
			h.MustStop()
			h.disk.FailWrites(memstorage.ErrBroken)
			h.start().disk.FailWrites(nil)
			h.MustStop()
		},
		"a missing snapshot": func(h *journalHost) {
			h.MustStop()
			remove(h.disk, "snapshot")
		},
		"a damaged slot of the manifest": func(h *journalHost) {
			h.MustStop()
			h.disk.Put("manifest", append([]byte("x"), h.disk.Files()["manifest"][1:]...))
		},
	} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := newJournalHost(t, replication.JournalFsync).start()
			h.grantAndRelease()
			stop(h)
			next := h.image().withoutPower().host(t).start()
			if expectKeys(t, next.Node, "held"); next.Node.Status().Doubt != nil {
				t.Errorf("got the doubt %+v", next.Node.Status().Doubt)
			}
		})
	}
}

func TestWaitOutlastsAPlannedStopAndTheLossOfTheDirectory(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hostAfterLoss(t, replication.JournalFsync, losses["a missing snapshot"])
		h.MustStop()
		h.disk = new(memdisk.Dir)
		h.start().expectNoGrant()
	})
}

func TestStateFileThatOutlivedAStallIsNotTakenForTheLatest(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalFsync).start()
		h.MustStop()
		h.Storage.BreakAt("store", "generation", memstorage.Fails)
		h.Storage.BreakAt("delete", "state", memstorage.Fails)
		h.disk.FailWrites(memstorage.ErrBroken)
		h.start().disk.FailWrites(nil)
		time.Sleep(2 * store.RetryInterval)
		h.Connect().Acquire("600", "new")
		crashed := h.image()
		remove(crashed.disk, "snapshot")
		crashed.expectLoss(t)
	})
}

func TestSavedLocksStayValidOverAStartThatGrantedNothing(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOff).start()
		h.grantAndRelease()
		h.MustStop()
		h.Storage.BreakAt("store", "generation", memstorage.Fails)
		h.Storage.BreakAt("delete", "state", memstorage.Fails)
		h.disk.FailWrites(memstorage.ErrBroken)
		h.start().expectNoGrant()
		h.image().expect(t, "held")
	})
}

func TestManifestShowsThatANodeIsNotNew(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOff)
		h.Storage.BreakAt("store", "generation", memstorage.Fails)
		h.start().Connect().Acquire("600", "k")
		h.image().expectLoss(t)
	})
}

func TestPlannedStopEndsWithAManifestThatNamesTheStateFile(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := newJournalHost(t, replication.JournalOn).start()
		h.grantAndRelease()
		h.MustStop()

		_, manifest, err := journal.ReadSlots(h.image().withoutPower().disk, "manifest")
		if err != nil {
			t.Fatal(err)
		}
		if !strings.Contains(string(manifest), `"StateFile":`) {
			t.Errorf("the manifest on the disk names no state file: %s", manifest)
		}
	})
}

func TestPlannedStopKeepsADoubtThatWasNotSavedYet(t *testing.T) {
	t.Parallel()
	for name, atStop := range map[string]error{"saved at the stop": nil, "never saved": memstorage.ErrBroken} {
		hosttest.BubbleRun(t, name, func(t *testing.T) {
			h := hostAfterLoss(t, replication.JournalFsync, func(d *memdisk.Dir) {
				remove(d, "snapshot")
				d.FailWrites(memstorage.ErrBroken)
			})
			synctest.Wait()
			h.disk.FailWrites(atStop)
			h.MustStop()
			h.image().expectLoss(t)
		})
	}
}

func TestStandbyReportsADiskThatHangsInTheManifest(t *testing.T) {
	t.Parallel()
	nodes := hosttest.NewJournaledCluster(t, 2, func(o *replication.Options) { o.Journal = replication.JournalOff })
	thawed := make(chan struct{})
	defer close(thawed)
	nodes[1].Journal.(*memdisk.Dir).Before(func(op, file string) {
		if op == "open" && file == "manifest" {
			<-thawed
		}
	})
	nodes[0].Start()
	nodes[1].Start()
	poll.Until(t, "the disk is reported", func() bool { return nodes[1].Node.Status().Journal.Stalled })
}

func TestSampleOfTheNoteOutdatesAStateFile(t *testing.T) {
	t.Parallel()
	note, err := os.ReadFile("testdata/served")
	if err != nil {
		t.Fatal(err)
	}
	hosttest.Bubble(t, func(t *testing.T) { // Virtual time begins in 2000, and the sample is from 2026.
		h := newJournalHost(t, replication.JournalOff).start()
		h.grantAndRelease()
		h.MustStop()
		h.disk = new(memdisk.Dir)
		h.disk.Put("served", note)
		h.image().expectLoss(t)
	})
}

// stopInOrder stops the first node last, so that it saves the locks, and returns a copy of its storage.
func stopInOrder(nodes []*hosttest.ClusterNode) *memstorage.Storage {
	for _, n := range nodes[1:] {
		n.Stop()
	}
	nodes[0].Stop()
	return nodes[0].Storage.Copy()
}

func awaitStateDeleted(t *testing.T, n *hosttest.ClusterNode) {
	t.Helper()
	poll.Until(t, "the state file is deleted", func() bool { return !n.Storage.Has("state") })
}

func TestFormerStandbyDoubtsAStateFileThatHasReturned(t *testing.T) {
	t.Parallel()
	for name, full := range map[string]bool{"a working disk": false, "a full disk": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 2, func(o *replication.Options) { o.Sync = true }))
				a, b := nodes[0], nodes[1]
				a.Caller().Acquire("600", "old")
				a.Stop()
				hosttest.AwaitSettled(t, b)
				b.Stop()
				stopped := b.Storage.Copy()
				b.Journal.(*memdisk.Dir).Fill(full)
				hosttest.StartAll(t, nodes)
				a.Caller().Acquire("600", "new")
				awaitStateDeleted(t, b)
				b.LosePower()
				a.LosePower()
				b.Storage = stopped
				b.StartAlone()
				if b.Node.Status().Doubt == nil {
					t.Error("the node is not in doubt")
				}
			})
		})
	}
}

func TestStateFileThatHasReturnedDoesNotFreeAMemberFromItsQuorum(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, func(o *replication.Options) { o.FailureTimeout = 2 * time.Second }))
		a := nodes[0]
		stopped := stopInOrder(nodes)
		for _, n := range nodes {
			n.Options.Quorum = true
		}
		hosttest.StartAll(t, nodes)
		a.AwaitVoters(3)
		a.Caller().Acquire("600", "new")
		awaitStateDeleted(t, a)
		for _, n := range nodes {
			n.LosePower()
		}
		a.Storage, a.Options.Quorum = stopped, false
		remove(a.Journal.(*memdisk.Dir), "snapshot", "segment-0", "segment-1")
		if a.Start(); !strings.Contains(a.Node.Status().Replication, "quorum") {
			t.Errorf("got the mode %q, want the quorum", a.Node.Status().Replication)
		}
	})
}
