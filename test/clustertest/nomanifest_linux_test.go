package clustertest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/realdisk"
)

// wantNoGrant expects not-ready from a node that has finished its start.
func (n *Node) wantNoGrant(key string) {
	n.tb.Helper()
	var reply string
	poll.UntilNil(n.tb, func() (err error) {
		reply, err = n.ask(Timeout, "A 30 try "+key)
		return err
	})
	if !strings.Contains(reply, "not-ready") {
		n.tb.Errorf("got %q, want not-ready", reply)
	}
}

// syncAfter takes the results of changes to the node's files, and puts those changes on the device.
func (n *Node) syncAfter(errs ...error) {
	n.tb.Helper()
	dir, err := os.Open(n.DataDir())
	if err == nil {
		err = errors.Join(unix.Syncfs(int(dir.Fd())), dir.Close())
	}
	if err := errors.Join(append(errs, err)...); err != nil {
		n.tb.Fatal(err)
	}
}

func (n *Node) journalFile(name string) string {
	return filepath.Join(n.DataDir(), "lock", "journal", name)
}

func TestProcessFirstStartOnANearlyFullDiskGrantsOnlyWithItsManifest(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	n := New(t, Config{Size: 1}).Nodes[0]
	disk := realdisk.Mount(t, n.DataDir())
	// The node's folders and its ID fit, and its manifest does not.
	spare := filepath.Join(n.DataDir(), "spare")
	n.syncAfter(os.WriteFile(spare, make([]byte, 36<<10), 0o600))
	disk.Fill()
	n.syncAfter(os.Remove(spare))
	n.Start()
	n.wantLogged(`"event":"served-not-stored"`)
	n.wantLogged("serving initial configuration")
	n.wantNoGrant("held")

	n.syncAfter(os.Remove(filepath.Join(n.DataDir(), "filler")))
	n.awaitToken("A 30 try held")
	n.cutPowerAndStart(disk)
	n.wantNoGrant("held")
}

func TestProcessWithoutItsManifestWaitsAlsoAfterAPowerCut(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	n, disk := startOnDisk(t, "")
	n.awaitToken("A 600 try first")
	disk.Fill()
	for i := range 20 { // They outgrow the first segment.
		n.awaitToken(fmt.Sprint("A 600 try ", i, strings.Repeat("k", 900)))
	}
	n.wantLogged(`"event":"journal-failed"`)
	n.awaitToken("A 600 try last")
	n.Kill()

	n.syncAfter(os.Remove(n.journalFile("manifest")), os.Remove(filepath.Join(n.DataDir(), "filler")))
	n.Start()
	n.wantNoGrant("last")
	n.wantLogged("manifest is missing")
	n.cutPowerAndStart(disk)
	n.wantNoGrant("last")
}

// The full disk holds the start at the point where it has the copy, and no manifest yet.
func TestProcessWithAnUnreadableStateFileWaitsAlsoAfterAPowerCut(t *testing.T) {
	effort.SkipUnlessFull(t, "mounts file systems for real processes")
	t.Parallel()
	n, disk := startOnDisk(t, "")
	n.awaitToken("A 600 try held")
	n.Stop()
	states, _ := filepath.Glob(filepath.Join(n.DataDir(), "caddylock", "*", "node", "state"))
	if len(states) != 1 {
		t.Fatalf("got the state files %q, want one", states)
	}
	state := states[0]

	// A stored generation would be another sign of the loss, so a folder takes that file's place.
	generation := filepath.Join(filepath.Dir(state), "generation")
	n.syncAfter(os.Remove(generation), os.Mkdir(generation, 0o700))
	n.syncAfter(os.WriteFile(state, []byte("damaged"), 0o600), os.RemoveAll(n.journalFile("")), os.Mkdir(n.journalFile(""), 0o700))
	spare := filepath.Join(n.DataDir(), "spare")
	n.syncAfter(os.WriteFile(spare, make([]byte, 12<<10), 0o600))
	disk.Fill()
	n.syncAfter(os.Remove(spare))
	n.Start()
	n.wantNoGrant("held")
	_, err := os.Stat(state + ".unreadable")
	n.syncAfter(err)

	n.KillAnd(disk.CutPower)
	disk.Reboot()
	n.syncAfter(os.Remove(filepath.Join(n.DataDir(), "filler")))
	n.Start()
	n.wantNoGrant("held")
}
