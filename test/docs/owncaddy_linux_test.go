package docs

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// newOwnCaddy starts a lock server with further global options.
func newOwnCaddy(t *testing.T, options string) *reader {
	t.Helper()
	r := newReader(t)
	r.save("Caddyfile", merge(r.block("docs/reference/configuration.md", "layer4"), "{\n"+options+"\n}\n"))
	r.run("caddy start")
	return r
}

// addSite writes the files that Caddy keeps for a site into a folder of the reader. They have about their
// real sizes, which differ from site to site, and no two lines are equal.
func (r *reader) addSite(folder string, site int) {
	r.t.Helper()
	host := fmt.Sprintf("site%d.example.com", site)
	prefix := "certificates/acme/" + host + "/" + host
	for name, size := range map[string]int{
		prefix + ".crt": 2800 + 37*site, prefix + ".key": 227, prefix + ".json": 150 + site, "ocsp/" + host: 503,
	} {
		var text []byte
		for line := 0; len(text) < size; line++ {
			text = fmt.Appendf(text, "%d %s\n", line, name)
		}
		path := filepath.Join(r.home, folder, name)
		must(r.t, os.MkdirAll(filepath.Dir(path), 0o700))
		must(r.t, os.WriteFile(path, text[:size], 0o600))
	}
}

func TestImportOfAnExportRestoresEveryByteOfTheSitesAndKeepsLaterLocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ option, folder string }{
		"default storage": {folder: ".local/share/caddy"},
		"another storage": {option: "storage file_system shared", folder: "shared"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := newOwnCaddy(t, c.option)
			r.run("caddylock acquire before --lease 1h")
			const mostSites = 3
			for site := 1; site <= mostSites; site++ {
				r.addSite(c.folder, site)
				r.addSite("original", site)
				r.run("caddy storage export --config Caddyfile --output storage.tar")
				if got := r.run("tar --list --file storage.tar"); strings.Contains(got, "lock/") {
					t.Errorf("the export of %d sites still has files of the node:\n%s", site, got)
				}

				if site == mostSites {
					r.run("caddylock acquire after --lease 1h")
				}
				r.run("cd " + c.folder + "; rm -r certificates ocsp")
				r.run("caddy storage import --config Caddyfile --input storage.tar")
				for _, part := range []string{"/certificates", "/ocsp"} {
					r.run("diff --recursive --brief original" + part + " " + c.folder + part)
				}
			}

			r.run("caddy stop")
			r.repeat("caddy start") // It fails until the old process has left the data directory.
			for _, key := range []string{"before", "after"} {
				r.expect("caddylock acquire "+key+" --try || echo exit $?", "^exit 75$")
			}
		})
	}
}
