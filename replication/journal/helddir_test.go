//go:build unix

package journal_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/caddylock/caddylock/replication/journal"
)

func TestHeldDirIsLocatedWithAndWithoutItsMarker(t *testing.T) {
	t.Parallel()
	type act = func(path, other string) error
	remove := func(path, _ string) error { return os.RemoveAll(path) }
	link := func(path, other string) error { return os.Symlink(other, path) }
	create := func(path, _ string) error { return os.Mkdir(path, 0o700) }
	copyAway := func(path, other string) error { return os.CopyFS(other, os.DirFS(path)) }
	mark := func(path, _ string) error { return journal.WriteFile(journal.OSDir(path), "marker", nil) }

	for name, c := range map[string]struct {
		acts             []act
		marked, unmarked journal.Whereabouts
	}{
		"left alone":                        {nil, journal.AtPath, journal.AtPath},
		"renamed and linked":                {[]act{os.Rename, link}, journal.AtPath, journal.AtPath},
		"renamed":                           {[]act{os.Rename}, journal.Renamed, journal.AtPath},
		"renamed, with an empty successor":  {[]act{os.Rename, create}, journal.Renamed, journal.AtPath},
		"renamed, with a marked successor":  {[]act{os.Rename, mark}, journal.Gone, journal.AtPath},
		"deleted":                           {[]act{remove}, journal.Gone, journal.Gone},
		"deleted, with an empty successor":  {[]act{remove, create}, journal.Gone, journal.Gone},
		"moved to another disk, and linked": {[]act{copyAway, remove, link}, journal.Gone, journal.Gone},
	} {
		for first, want := range map[string]journal.Whereabouts{"marker": c.marked, "another file": c.unmarked} {
			t.Run(name+"/"+first, func(t *testing.T) {
				path, other := filepath.Join(t.TempDir(), "data"), filepath.Join(t.TempDir(), "other")
				dir := journal.Hold(journal.OSDir(path), "marker")
				defer dir.Release()
				must(t, journal.WriteFile(dir, first, nil))
				for _, act := range c.acts {
					must(t, act(path, other))
				}

				if got := dir.Locate(); got != want {
					t.Errorf("got %d, want %d", got, want)
				}
				if files, err := os.ReadDir(other); err == nil && len(files) != 1 {
					t.Errorf("the directory has %v, want only %q", files, first)
				}
			})
		}
	}
}
