package setup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// newEarlierDesk returns a folder with the layout and the site of release 0.4.
func newEarlierDesk(t *testing.T) desk {
	t.Helper()
	site, err := os.ReadFile("testdata/site-0.4.txt")
	must(t, err)
	d := newDesk(t, "init a b --team x --team y")
	files := d.files()

	must(t, os.Remove(filepath.Join(d.dir, settingsFile)))
	for _, dir := range []string{"nodes/a/", "nodes/b/"} {
		must(t, os.Remove(filepath.Join(d.dir, dir, settingsFile)))
		d.write(dir+settingsFile, files[settingsFile])
		d.write(dir+mainFile, string(site))
		d.write(dir+installFile, "the earlier script")
	}
	for name, start := range map[string]string{"teams/x/client.env": pagesStart, operatorEnvFile: addressesStart} {
		d.write(name, regexp.MustCompile(start+".*\n").ReplaceAllString(files[name], ""))
	}
	return d
}

func TestCommandsKeepTheLayoutOfAnEarlierFolder(t *testing.T) {
	t.Parallel()
	d := newEarlierDesk(t)
	for _, line := range []string{"remove-team y", "replace-token x", "add-node c", "add-team z", "renew-certs"} {
		d.run(line, cli.ExitOK)
	}

	files := d.files()
	if got := files["nodes/c/cluster.caddyfile"]; files[settingsFile] != "" || strings.Contains(got, "client y") || !strings.Contains(got, "client z") {
		t.Errorf("got the copy\n%s\nand the shared file %q", got, files[settingsFile])
	}
}

func TestUpgradeKeepsLoginsEditedSitesAndPreviousFiles(t *testing.T) {
	t.Parallel()
	d := newEarlierDesk(t)
	edited := strings.Replace(d.files()["nodes/b/Caddyfile"], "\t}\n}", "\t}\n\trespond /private mine\n}", 1)
	d.write("nodes/b/Caddyfile", edited)
	before := d.files()

	d.run("upgrade-folder", cli.ExitOK, "You have edited the site in "+filepath.Join(d.dir, "nodes/b/Caddyfile")+".")
	d.run("upgrade-folder", cli.ExitOK, "Changed nothing")
	backups, err := os.ReadDir(filepath.Join(d.dir, "previous"))
	must(t, err)

	files := d.files()
	for name, want := range map[string]string{
		settingsFile:         before["nodes/a/cluster.caddyfile"],
		"nodes/a/Caddyfile":  "https://:7311 {\n" + siteDirectives("admin $2a$04$first", "prometheus $2a$04$second", "anna $2a$04$third") + "}\n",
		"nodes/b/Caddyfile":  edited,
		"nodes/b/install.sh": template("install-node.sh"),
		"teams/x/client.env": before["teams/x/client.env"] + "LOCK_STATUS_URL=https://a:7311,https://b:7311\n",

		"previous/" + backups[0].Name() + "/nodes/a/Caddyfile": before["nodes/a/Caddyfile"],
	} {
		if files[name] != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, files[name], want)
		}
	}
}
