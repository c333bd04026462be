//go:build unix

package caddymodule

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/platform"
)

func TestAdviceAfterADeniedAccessFitsTheOwner(t *testing.T) {
	t.Parallel()
	own, foreign := t.TempDir(), "/dev"
	if os.Geteuid() == 0 {
		const nobody = 65534
		platform.SkipUnlessRootOver(t, nobody)
		foreign = t.TempDir()
		must(t, os.Chown(foreign, nobody, -1))
	}
	for dir, want := range map[string]string{own: "check its mode", foreign: "give the data directory"} {
		err := nameOwner(&fs.PathError{Op: "open", Path: filepath.Join(dir, "missing"), Err: fs.ErrPermission})
		if !strings.Contains(err.Error(), dir+" belongs to") || !strings.Contains(err.Error(), want) {
			t.Errorf("got %q, want the owner of %s and %q", err, dir, want)
		}
	}
}
