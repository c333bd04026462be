//go:build unix

package store_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/replication/journal"
	"github.com/caddylock/caddylock/test/memstorage"
	"github.com/caddylock/caddylock/test/poll"
)

// site is a cluster whose nodes each have a real folder. The journal is in one of that folder's directories.
type site struct {
	t       *testing.T
	nodes   []*hosttest.ClusterNode
	folders []string
}

var siteModes = map[string]struct {
	size   int
	change func(*replication.Options)
}{
	"single":  {1, nil},
	"fsync":   {1, func(o *replication.Options) { o.Journal = replication.JournalFsync }},
	"private": {1, func(o *replication.Options) { o.RequestLease = requestLease }},
	"async":   {2, nil},
	"sync":    {2, func(o *replication.Options) { o.Sync = true }},
	"quorum":  {3, hosttest.WithQuorum},
}

func newSite(t *testing.T, mode string) *site {
	s := &site{t: t}
	for range siteModes[mode].size {
		s.folders = append(s.folders, t.TempDir()) // This comes first, so that the nodes end before it is removed.
	}
	s.nodes = hosttest.NewCluster(t, len(s.folders), siteModes[mode].change)
	for _, n := range s.nodes {
		n.Options.Heartbeat = n.Options.FailureTimeout / 3 // Heartbeats take most of these tests' time.
	}
	return s
}

// startNode gives the node an empty storage, so that only the directory decides.
func (s *site) startNode(i int, dir string) {
	n := s.nodes[i]
	n.Journal, n.Storage = replication.JournalIn(filepath.Join(s.folders[i], dir)), new(memstorage.Storage)
	n.Start()
}

func (s *site) start(dir string) {
	for i := range s.nodes {
		s.startNode(i, dir)
	}
}

func (s *site) serve(dir string) {
	s.start(dir)
	hosttest.AwaitSettled(s.t, s.nodes[0], s.nodes[1:]...)
}

// stop ignores the result, because a node cannot store its locks among foreign data.
func (s *site) stop() {
	for _, n := range slices.Backward(s.nodes) {
		ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
		_ = n.Node.Shutdown(ctx)
		cancel()
		n.Kill()
	}
}

func (s *site) kill() {
	for _, n := range slices.Backward(s.nodes) {
		n.Kill()
	}
}

// each calls act for every node's folder, with a function that returns the path of a directory in it.
func (s *site) each(act func(t *testing.T, path func(dir string) string)) {
	synctest.Wait()
	for _, folder := range s.folders {
		act(s.t, func(dir string) string { return filepath.Join(folder, dir) })
	}
}

func (s *site) serving() *hosttest.ClusterNode {
	for _, n := range s.nodes {
		if n.Node != nil && n.Node.Serving() {
			return n
		}
	}
	return nil
}

func (s *site) acquire(key string) {
	s.t.Helper()
	poll.Until(s.t, "a node serves", func() bool { return s.serving() != nil })
	c := s.serving().Caller()
	defer c.HangUp()
	c.Acquire(strconv.Itoa(int(siteLease.Seconds())), key)
}

const siteLease = 50 * time.Second

// outcome is what a start does.
type outcome string

const (
	serves outcome = "serves with all locks"
	waits  outcome = "waits"
	// No node can know of the locks in these two cases.
	isNew       outcome = "serves as a new node"
	servesOther outcome = "serves with the other data"
)

// outcomeTime is longer than nodes wait for their peers.
const outcomeTime = 17 * time.Second

func (s *site) outcome() outcome {
	for end := time.Now().Add(outcomeTime - time.Second); s.serving() == nil && time.Now().Before(end); {
		time.Sleep(time.Second)
	}
	time.Sleep(time.Second) // The nodes compare their copies, and the first one takes over.
	n := s.serving()
	if n == nil {
		return waits
	}

	locks := locksOf(n.Node)
	_, hasFirst := locks["first"]
	_, hasLast := locks["last"]
	_, hasOther := locks["other"]
	switch {
	case n.Node.Status().Doubt != nil:
		return "serves in doubt"
	case hasFirst && hasLast:
		return serves
	case hasOther:
		return servesOther
	case len(locks) == 0:
		return isNew
	}
	return "serves without some locks"
}

func birthOf(path string) int64 {
	_, birth := journal.Hold(journal.OSDir(path), "").Identity()
	return birth
}

// copyApart copies a directory. File times have a coarse clock, so it waits until that has advanced.
func copyApart(t *testing.T, from, to string) {
	t.Helper()
	if birthOf(from) == 0 {
		t.Skip("the file system of the temporary directory has no birth times")
	}
	for must(t, os.Mkdir(to, 0o700)); birthOf(to) == birthOf(from); must(t, os.Mkdir(to, 0o700)) {
		must(t, os.Remove(to))
	}
	copyDir(t, from, to)
}

// mountOver makes the link "mount" lead to another directory. To a node, that is the same as a mount.
func mountOver(t *testing.T, path func(string) string, dir string) {
	t.Helper()
	must(t, os.Symlink(path(dir), path("next")))
	must(t, os.Rename(path("next"), path("mount")))
}

// unpackOver replaces the files one by one, as tar does.
func unpackOver(t *testing.T, path func(string) string) {
	t.Helper()
	files, err := os.ReadDir(path("other"))
	must(t, err)
	for _, file := range files {
		must(t, os.RemoveAll(filepath.Join(path("data"), file.Name())))
	}
	copyDir(t, path("other"), path("data"))
}

// An act happens to the directories of all nodes. Running nodes then grant one more lock if they can, and stop as planned.
func TestNextStartAfterAnActOnTheDirectory(t *testing.T) {
	t.Parallel()
	type act = func(t *testing.T, path func(string) string)
	rename := func(t *testing.T, path func(string) string) { must(t, os.Rename(path("data"), path("new"))) }
	copyAway := func(t *testing.T, path func(string) string) { copyApart(t, path("data"), path("new")) }
	remove := func(t *testing.T, path func(string) string) { must(t, os.RemoveAll(path("data"))) }
	link := func(t *testing.T, path func(string) string) { must(t, os.Symlink(path("new"), path("data"))) }
	putBack := func(t *testing.T, path func(string) string) { must(t, os.Rename(path("new"), path("data"))) }
	mount := func(t *testing.T, path func(string) string) { mountOver(t, path, "other") }

	for _, row := range []struct {
		name string
		// acts happen in the state of the column, and afterwards once the nodes are down.
		acts, afterwards []act
		// The nodes run in from, and start next in to.
		from, to                 string
		running, killed, stopped outcome
		// runningQuorum replaces running in a quorum, unless it is empty.
		runningQuorum outcome
	}{
		{"rename", []act{rename}, nil, "data", "new", serves, serves, serves, ""},
		{"rename, and start at the old path", []act{rename}, nil, "data", "data", serves, isNew, isNew, waits},
		{"rename and link", []act{rename, link}, nil, "data", "data", serves, serves, serves, ""},
		{"move to another disk and link", []act{copyAway, remove, link}, nil, "data", "data", serves, waits, serves, ""},
		{"copy", []act{copyAway}, nil, "data", "new", waits, waits, serves, ""},
		{"copy, and start at the same path", []act{copyAway}, []act{remove, putBack}, "data", "data", waits, waits, serves, ""},
		{"delete", []act{remove}, nil, "data", "data", serves, isNew, isNew, ""},
		{"mount over", []act{mount}, nil, "mount", "mount", waits, servesOther, servesOther, ""},
		{"unpack over", []act{unpackOver}, nil, "data", "data", waits, servesOther, servesOther, ""},
	} {
		for mode := range siteModes {
			for state, want := range map[string]outcome{"running": row.running, "killed": row.killed, "stopped": row.stopped} {
				if state == "running" && mode == "quorum" && row.runningQuorum != "" {
					want = row.runningQuorum
				}
				hosttest.BubbleRun(t, row.name+"/"+state+"/"+mode, func(t *testing.T) {
					s, isOver := newSite(t, mode), strings.HasSuffix(row.name, "over")
					if isOver {
						s.serve("other")
						s.acquire("other")
						s.stop()
						time.Sleep(5 * time.Second) // The next generations come from the clock.
					}
					s.each(func(t *testing.T, path func(string) string) {
						must(t, os.Mkdir(path("data"), 0o700))
						mountOver(t, path, "data")
					})
					s.serve(row.from)
					s.acquire("first")

					grantsLater := state == "running" && !isOver
					if !grantsLater {
						s.acquire("last")
					}
					switch state {
					case "killed":
						s.kill()
					case "stopped":
						s.stop()
					}
					for _, act := range row.acts {
						s.each(act)
					}
					if grantsLater {
						s.acquire("last")
					} else if state == "running" && mode == "private" {
						s.acquire("among foreign data")
					}
					if state == "running" {
						s.stop()
					}
					for _, act := range row.afterwards {
						s.each(act)
					}

					s.start(row.to)
					if got := s.outcome(); got != want {
						t.Fatalf("the next start %s, but it should be that it %s", got, want)
					}
					if (isOver || mode == "private") && want == waits {
						time.Sleep(siteLease - outcomeTime - 5*time.Second)
						if s.serving() != nil {
							t.Error("a node serves before the last expiry")
						}
						time.Sleep(10 * time.Second)
						if s.serving() == nil {
							t.Error("no node serves after the last expiry")
						}
					}
				})
			}
		}
	}
}

// A manifest needs its full size, or a full disk could not take its next change.
func TestStandbyWritesItsWholeManifestAgainInAnEmptiedDirectory(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		s := newSite(t, "async")
		s.serve("data")
		time.Sleep(5 * time.Second)
		manifest := filepath.Join(s.folders[1], "data", "manifest")
		before, err := os.Stat(manifest)
		must(t, err)
		must(t, os.Remove(manifest))

		time.Sleep(5 * time.Second)
		if after, err := os.Stat(manifest); err != nil || after.Size() != before.Size() {
			t.Errorf("got %+v, %v; want a file of %d bytes", after, err, before.Size())
		}
	})
}

func TestNodeFollowsASecondMoveBeforeItHasAManifestAfterTheFirst(t *testing.T) {
	t.Parallel()
	move := func(t *testing.T, from, to, link string) {
		copyDir(t, from, to)
		must(t, errors.Join(os.RemoveAll(from), os.RemoveAll(link), os.Symlink(to, link)))
	}
	for mode := range siteModes {
		hosttest.BubbleRun(t, mode, func(t *testing.T) {
			s := newSite(t, mode)
			s.serve("data")
			s.acquire("first")
			s.each(func(t *testing.T, path func(string) string) {
				must(t, os.MkdirAll(path("data/manifest.new/obstacle"), 0o700))
				move(t, path("data"), path("second"), path("data"))
			})
			time.Sleep(3 * time.Second) // The nodes notice the move, and fail to write their manifests.

			s.each(func(t *testing.T, path func(string) string) {
				move(t, path("second"), path("third"), path("data"))
				must(t, os.RemoveAll(path("third/manifest.new")))
			})
			time.Sleep(5 * time.Second)
			s.acquire("last")
			s.kill()
			s.start("data")
			if got := s.outcome(); got != serves {
				t.Errorf("the next start %s", got)
			}
		})
	}
}
