package docs

import (
	"strings"
	"testing"
)

// newOwnCaddy starts a lock server with further global options, and returns its reader and the manual's
// commands for an export.
func newOwnCaddy(t *testing.T, options string) (r *reader, export string) {
	t.Helper()
	r = newReader(t)
	if !strings.Contains(r.run("tar --version || true"), "GNU tar") {
		t.Skip("the step needs GNU tar")
	}
	r.save("Caddyfile", merge(r.block("docs/reference/configuration.md", "layer4"), "{\n"+options+"\n}\n"))
	r.run("caddy start")
	return r, r.block("docs/start/install.md", "storage export")
}

func TestImportOfAnExportRestoresCertificatesAndKeepsLaterLocks(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ option, folder, leftOut string }{
		"default storage": {folder: ".local/share/caddy"},
		"another storage": {option: "storage file_system shared", folder: "shared", leftOut: " lock\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r, export := newOwnCaddy(t, c.option)
			certificate := c.folder + "/certificates/site.crt"
			r.run("mkdir -p " + c.folder + "/certificates; echo certified >" + certificate)
			r.run("caddylock acquire before --lease 1h")
			r.run(strings.TrimSuffix(export, c.leftOut))
			if got := r.run("tar --list --file storage.tar"); strings.Contains(got, "lock/") {
				t.Errorf("the export still has files of the node:\n%s", got)
			}

			r.run("caddylock acquire after --lease 1h; rm " + certificate)
			r.run("caddy storage import --config Caddyfile --input storage.tar")
			r.expect("cat "+certificate, "^certified$")
			r.run("caddy stop")
			r.repeat("caddy start") // It fails until the old process has left the data directory.
			for _, key := range []string{"before", "after"} {
				r.expect("caddylock acquire "+key+" --try || echo exit $?", "^exit 75$")
			}
		})
	}
}

func TestBackupInstructionsHaveTheStepForAnExport(t *testing.T) {
	t.Parallel()
	r := newQuickReader(t)
	step := r.span("docs/operate/production.md", "tar --delete")
	if export := r.block("docs/start/install.md", "storage export"); !strings.HasSuffix(export, "\n"+step+"\n") {
		t.Errorf("Production has the step %q, but Installing has\n%s", step, export)
	}
}
