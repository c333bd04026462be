package clustertest

import (
	"path/filepath"
	"regexp"

	"github.com/caddylock/caddylock/replication/journal"
)

var bootInManifest = regexp.MustCompile(`"Boot":\d+`)

// ChangeBoot makes a stopped node believe that its machine has restarted.
func (n *Node) ChangeBoot() {
	n.tb.Helper()
	slots, manifest, err := journal.ReadSlots(journal.OSDir(filepath.Join(n.DataDir(), "lock", "journal")), "manifest")
	if err == nil && slots.Exists() {
		err = slots.Write(bootInManifest.ReplaceAll(manifest, []byte(`"Boot":1`)))
	}
	if err != nil {
		n.tb.Fatal(err)
	}
}
