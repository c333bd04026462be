package clustertest

import (
	"fmt"
	"path/filepath"
	"regexp"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/journal"
)

var (
	bootInManifest = regexp.MustCompile(`"Boot":\d+`)
	homeInManifest = regexp.MustCompile(`,"Home":\{[^}]*\}`)
)

// ChangeBoot makes a stopped node believe that its machine has restarted.
func (n *Node) ChangeBoot() {
	n.tb.Helper()
	n.editManifest(func(manifest []byte) []byte { return bootInManifest.ReplaceAll(manifest, []byte(`"Boot":1`)) })
}

// AdoptData makes a stopped node believe that the killed process which wrote its data ran in this directory, since
// the machine's last start. Otherwise it would take that data for a copy. It leaves any other data as it is.
func (n *Node) AdoptData() {
	n.tb.Helper()
	n.editManifest(func(manifest []byte) []byte {
		if !homeInManifest.Match(manifest) {
			return nil
		}
		thisBoot := fmt.Appendf(nil, `"Boot":%d`, replication.RealRuntime().Boot)
		return bootInManifest.ReplaceAll(homeInManifest.ReplaceAll(manifest, nil), thisBoot)
	})
}

// editManifest writes the result of edit, unless that is nil.
func (n *Node) editManifest(edit func(manifest []byte) []byte) {
	n.tb.Helper()
	slots, manifest, err := journal.ReadSlots(journal.OSDir(filepath.Join(n.DataDir(), "lock", "journal")), "manifest")
	if edited := edit(manifest); err == nil && edited != nil {
		err = slots.Write(edited)
	}
	if err != nil {
		n.tb.Fatal(err)
	}
}
