//go:build !linux

package claim

import (
	"os"
	"path/filepath"
	"strings"
)

// lockClaims does nothing here, because all processes lock the files in the same order.
func lockClaims() (unlock func(), err error) { return func() {}, nil }

// claimPort claims a TCP address by locking a file.
func (ep endpoint) claimPort() (release func(), err error) {
	name := strings.NewReplacer("/", "-", ":", "_", allHosts, "all").Replace(ep.name())
	return ep.claimFile(filepath.Join(os.TempDir(), "caddylock-"+name+".lock"))
}
