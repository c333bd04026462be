package setup

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// edit replaces the first occurrence of a text in every copy of the settings.
func (d desk) edit(old, text string) {
	d.t.Helper()
	for name, settings := range d.files() {
		if strings.HasSuffix(name, settingsFile) {
			wantParts(d.t, settings, old)
			d.write(name, strings.Replace(settings, old, text, 1))
		}
	}
}

func TestRemoveTeamUndoesAddTeamAndItsEdits(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b --team x1")
	before := d.files()
	d.run("add-team x", cli.ExitOK)
	d.edit("client x {\n", "client \"x\" { # }\r\n# client x {\nallow query \"a } b\" {identity}/* a#b\n")

	d.run("remove-team x", cli.ExitOK, "works until", "caddylock deploy --dir")
	if !maps.Equal(before, d.files()) {
		t.Errorf("the folder differs; its settings are\n%s", d.files()[settingsFile])
	}
	d.write("teams/x1/notes", "mine")
	d.run("remove-team x1", cli.ExitOK)
	wantParts(t, d.files()["nodes/b/cluster.caddyfile"], "access {\n\toperator admin {")
	wantParts(t, d.files()["teams/x1/notes"], "mine")
	d.run("add-team x1", cli.ExitOK)
}

func TestReplaceTokenLeavesOnlyTheNewToken(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b --team x --team y")
	hash := func() string {
		token := strings.TrimPrefix(tokenLine.FindString(d.files()["teams/x/client.env"]), tokenStart)
		return fmt.Sprintf("%x", sha256.Sum256([]byte(token)))
	}

	for _, change := range []func(){
		func() { d.edit("allow query x/*\n", "allow query x/*\n  token_sha256 {env.SECOND} until 2099-01-01\n") },
		func() { d.edit("\t\ttoken_sha256 "+hash()+"\n", "") },
		func() { must(t, os.Remove(filepath.Join(d.dir, "teams/x/client.env"))) },
		func() { must(t, os.RemoveAll(filepath.Join(d.dir, "teams/x"))) },
	} {
		before, old := d.files()[settingsFile], hash()
		change()
		d.run("replace-token x", cli.ExitOK)
		if got := d.files()["nodes/b/cluster.caddyfile"]; hash() == old || got != strings.Replace(before, old, hash(), 1) {
			t.Errorf("got\n%s\nwant a new hash in\n%s", got, before)
		}
	}
}

func TestNewTokenEndsWithTheLastOfTheOldOnes(t *testing.T) {
	t.Parallel()
	for ends, want := range map[string]string{
		"until 2027-03-31 # agreed":                          "until 2027-03-31",
		"until 2001-01-01":                                   "until 2001-01-01",
		`UNTIL "2027-03-31"`:                                 `until "2027-03-31"`,
		"until {env.END}|until {env.END}":                    "until {env.END}",
		"until 2027-03-31|until 2027-03-31T12:00:00Z":        "until 2027-03-31",
		"until 2027-03-31|until 2028-01-01|until 2001-01-01": "until 2028-01-01",
	} {
		d := newDeskWithTokens(t, ends)
		d.run("replace-token x", cli.ExitOK, "is valid "+want+",")
		wantParts(t, d.files()[settingsFile], " "+want+"\n\t\tallow")
	}

	newDeskWithTokens(t, "until 2001-01-01").run("replace-token x", cli.ExitOK, "That date has passed")
	newDeskWithTokens(t, "until 2027-03-31|until {env.END}").run("replace-token x", cli.ExitOther, "cannot tell", "{env.END}")
}

// newDeskWithTokens gives the team x one token for each of the ends, which are separated by "|".
func newDeskWithTokens(t *testing.T, ends string) desk {
	t.Helper()
	d := newDesk(t, "init a --team x")
	const start = "token_sha256 {env.HASH} "
	line := regexp.MustCompile("token_sha256 .*").FindString(d.files()[settingsFile])
	d.edit(line, start+strings.ReplaceAll(ends, "|", "\n"+start))
	return d
}

func TestRemoveTeamNamesItsMonitorsAndQuotas(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a --team x --team x1")
	d.edit("access {\n", `monitor x/nightly 25h
monitor x1/nightly 25h
# monitor x/old
monitor "x/a b"
access {
	quota x1 x {
	}
	quota x* {
	}
`)
	d.run("remove-team x", cli.ExitOK, ":\n     7: monitor x/nightly 25h\n    10: monitor \"x/a b\"\n    12: quota x1 x {\n\n")
}

func TestUnclearBlockIsNotEdited(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"client x\n":                    "cannot tell where",
		"client x { allow query a }\n":  "cannot tell where",
		"client x {\nallow query a }\n": "cannot tell where",
		"client x {\nclient y {\n":      "cannot tell where",
		"client x {\n}\nclient x {\n":   "twice",
		"client x {\nimport tokens\n":   "imports",
	} {
		d := newDesk(t, "init a --team x")
		d.edit("client x {\n", text)
		d.run("replace-token x", cli.ExitOther, want)
	}
}
