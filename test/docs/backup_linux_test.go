package docs

import (
	"regexp"
	"testing"

	"github.com/caddylock/caddylock/test/ports"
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

func TestCheckOfACopyFindsThatDIRWasTheVolume(t *testing.T) {
	t.Parallel()
	const page = "docs/use/http-limits.md"
	for program, checkStart := range map[string]string{"tar": "tar -tf", "rsync": "find copy"} {
		t.Run(program, func(t *testing.T) {
			r := newReader(t)
			r.borrow(program, program)
			r.env = append(r.env, "XDG_DATA_HOME="+r.home+"/data")
			r.save("Caddyfile", "http://"+ports.Free(t)+" {\nbind 127.0.0.1\nlock gpu\nrespond ok\n}\n")
			r.run("caddy start; caddy stop")
			r.repeat("test -e data/caddy/lock/node.lock && flock -n data/caddy/lock/node.lock true") // The server has exited.
			recipe := regexp.MustCompile(".*" + program + " .*").FindString(r.block(page, "--exclude"))

			for dir, wantFile := range map[string]bool{r.span(page, "/data/caddy"): false, "/data": true} {
				r.run("rm -rf copy caddy.tar; DIR=$HOME" + dir + "\n" + recipe)
				if got := r.run(r.span(page, checkStart) + " || true"); (got != "") != wantFile {
					t.Errorf("with %s, the check printed %q", dir, got)
				}
			}
		})
	}
}
