package docs

import (
	"regexp"
	"testing"
)

// The packaged data directory lies below a folder named caddylock, and a site may be named lock.
func TestCopyOfASitesDataLeavesOutOnlyTheNodesFiles(t *testing.T) {
	t.Parallel()
	for program, unpack := range map[string]string{"tar": "mkdir copy && tar -xf caddy.tar -C copy", "rsync": ""} {
		t.Run(program, func(t *testing.T) {
			r := newReader(t)
			r.borrow(program, program)
			recipe := regexp.MustCompile(".*" + program + " .*").FindString(r.block("docs/use/http-limits.md", "--exclude"))

			copied := r.run(`DIR=$HOME/lib/caddylock/caddy
				for folder in lock caddylock certificates/lock; do mkdir -p "$DIR/$folder" && : >"$DIR/$folder/file"; done
				` + recipe + "\n" + unpack + "\nfind copy -type f")
			if want := "copy/certificates/lock/file\n"; copied != want {
				t.Errorf("the copy has %q, want %q", copied, want)
			}
		})
	}
}
