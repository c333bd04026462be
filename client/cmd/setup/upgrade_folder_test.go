package setup

import (
	"archive/zip"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// newEarlierDesk returns what "init a b --team x --team y" of release 0.4 has written.
func newEarlierDesk(t *testing.T) desk {
	t.Helper()
	archive, err := zip.OpenReader("../../../test/compat/testdata/750581c4/data.zip")
	must(t, err)
	defer archive.Close()
	recorded, err := fs.Sub(archive, "folders/packaged")
	must(t, err)

	d := newDesk(t)
	must(t, fs.WalkDir(recorded, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(recorded, name)
		d.write(name, string(text))
		return err
	}))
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
	d.write("nodes/a/Caddyfile", strings.Replace(d.files()["nodes/a/Caddyfile"], "basic_auth {\n", "basic_auth {\n\t\tanna $2a$04$added\n", 1))
	edited := strings.Replace(d.files()["nodes/b/Caddyfile"], "\tlock_status {", "\trespond /private mine\n\tlock_status {", 1)
	d.write("nodes/b/Caddyfile", edited)
	before := d.files()
	listeners, site, _ := strings.Cut(before["nodes/a/Caddyfile"], "https://:7311 {\n")
	login := func(name string) string { return regexp.MustCompile(name + ` \$\S+`).FindString(site) }

	d.run("upgrade-folder", cli.ExitOK, "You have edited the site in "+filepath.Join(d.dir, "nodes/b/Caddyfile")+".")
	d.run("upgrade-folder", cli.ExitOK, "Changed nothing")
	backups, err := os.ReadDir(filepath.Join(d.dir, "previous"))
	must(t, err)

	files := d.files()
	for name, want := range map[string]string{
		settingsFile:         before["nodes/a/cluster.caddyfile"],
		"nodes/a/Caddyfile":  listeners + "https://:7311 {\n" + siteDirectives(login("anna"), login("admin"), login("prometheus")) + "}\n",
		"nodes/b/Caddyfile":  edited,
		"nodes/b/install.sh": template("install-node.sh"),
		"teams/x/client.env": before["teams/x/client.env"] + "LOCK_STATUS_URL=https://a:7311,https://b:7311\n" + caDataLine(before[caFile]) + "\n",

		"previous/" + backups[0].Name() + "/nodes/a/Caddyfile": before["nodes/a/Caddyfile"],
	} {
		if files[name] != want {
			t.Errorf("%s: got\n%s\nwant\n%s", name, files[name], want)
		}
	}
}

func TestUpgradeIgnoresWhiteSpaceButKeepsARealEdit(t *testing.T) {
	t.Parallel()
	const caddyfile = "nodes/a/Caddyfile"
	first := newEarlierDesk(t).files()[caddyfile]
	current := withCurrentSite(first)
	second := strings.Replace(current, "lock_client", `header_regexp Authorization (?i)^bearer\s`, 1)

	for _, change := range [][]string{{"\n", "\r\n"}, {"\n", " \t\n"}, {"\n", " \r\n"}, {"\n", "\n\n"}, {"\t", "    "}} {
		saved := strings.NewReplacer(change...).Replace
		for _, old := range []string{first, second, current} {
			got := withCurrentSite(saved(old))
			mixesEnds := strings.Contains(got, "\r") && strings.Count(got, "\r\n") != strings.Count(got, "\n")
			if mixesEnds || !slices.Equal(strings.Fields(got), strings.Fields(current)) {
				t.Errorf("%q: got %q", change, got)
			}
		}

		for _, edited := range []string{
			strings.Replace(first, "\tbasic_auth {", "\trespond /private mine\n\tbasic_auth {", 1),
			strings.Replace(first, "\t@metrics {", "\thandle /private {\n\t\trespond mine\n\t}\n\t@metrics {", 1),
			strings.Replace(first, "\t\thandoff\n", "", 1),
			strings.Replace(second, `bearer\s`, `bearer\smine`, 1),
		} {
			if got := withCurrentSite(saved(edited)); got != saved(edited) {
				t.Errorf("%q: an edit became %q", change, got)
			}
		}
	}
}

func TestUpgradeOfTheAlertsAloneAsksNothingOfNodesAndTeams(t *testing.T) {
	t.Parallel()
	newEarlierDesk(t).run("upgrade-folder", cli.ExitOK, "Give the teams their new client.env")

	d := newDesk(t)
	d.run("init a b", cli.ExitOK)
	d.write(alertsFile, "groups: []\n")
	d.run("upgrade-folder", cli.ExitOK, "Next steps:\n1. Give Prometheus the new files in ")
}

func TestUpgradeLetsTeamsLogInAndKeepsEdits(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.run("init a", cli.ExitOK)
	const caddyfile = "nodes/a/Caddyfile"
	want := strings.Replace(d.files()[caddyfile], "\thandle {\n", "\thandle {\n\t\trespond /private mine\n", 1)
	d.write(caddyfile, strings.Replace(want, "lock_client", `header_regexp Authorization (?i)^bearer\s`, 1))
	d.run("add-team x", cli.ExitOK, "To let it log in at https://a:7311, run 'caddylock upgrade-folder'.")

	d.run("upgrade-folder", cli.ExitOK, "Apply the files to each node")
	if got := d.files()[caddyfile]; got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	d.run("add-team y", cli.ExitOK, "It opens https://a:7311 as y, with its LOCK_ACCESS_TOKEN")
	d.run("add-team admin", cli.ExitOK, "an operator has the login admin")
}
