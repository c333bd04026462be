package setup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

func TestOnlyTheListChangesInEditedTargets(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a [2001:db8::1]:7301")
	for _, layout := range []string{
		"- targets: LIST",
		"\ufeff- targets: LIST\r\n  labels:\r\n    site: x\r\n",
		"---\n# - targets: [\"old:7311\"]\n- targets: LIST # all targets: [a, b]\n",
		"- labels: {other_targets: x}\n  targets:\tLIST\n",
		"- {'targets': LIST, labels: {site: x}}\n",
		`[{"targets":LIST}]`,
	} {
		for _, list := range []string{`["a:7311", "[2001:db8::1]:7311"]`, `[ a:7311, '[2001:db8::1]:7311', ]`} {
			d.write(targetsFile, strings.Replace(layout, "LIST", list, 1))
			for _, step := range []struct{ line, want string }{
				{"add-node c", `["a:7311", "[2001:db8::1]:7311", "c:7311"]`},
				{"remove-node c", `["a:7311", "[2001:db8::1]:7311"]`},
			} {
				d.run(step.line, cli.ExitOK)
				if got, want := d.files()[targetsFile], strings.Replace(layout, "LIST", step.want, 1); got != want {
					t.Errorf("%s wrote %q, want %q", step.line, got, want)
				}
			}
		}
	}
}

func TestTargetsThatAreNotOnOneLineAreRefused(t *testing.T) {
	t.Parallel()
	const notWhole = "does not have its whole list"
	d := newDesk(t, "init a b")
	for text, fault := range map[string]string{
		"- targets: [\"a:7311\",\n    \"b:7311\"]\n":                notWhole,
		"- targets: [\r\n    a:7311, b:7311]\r\n":                   notWhole,
		"- targets: [\"[2001:db8::1]:7311\",\n    b:7311]\n":        notWhole,
		"- targets: [a:7311, # [first]\n    b:7311]\n":              notWhole,
		"- targets:\n    [a:7311, b:7311]\n":                        notWhole,
		"# - targets: [a:7311]\n- targets:\n  - a:7311\n":           notWhole,
		"- targets: [a:7311]\n  labels: {}\n- targets: [b:7311]\n":  "has 2 lists",
		"- targets: [a:7311]\n- labels: {}\n  targets:\n  - b:7311": "has 2 lists",
		`[{"targets": ["a:7311"]}, {"targets": ["b:7311"]}]`:        "has 2 lists",
		"# - targets: [a:7311, b:7311]\n":                           "has 0 lists",
		"":                                                          "has 0 lists",
	} {
		d.write(targetsFile, text)
		d.run("add-node c", cli.ExitOther, "targets.yml "+fault)
		d.run("remove-node b", cli.ExitOther, "targets.yml "+fault)
	}
}

func TestTargetThatIsNoNodeIsRefused(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b")
	for list, stranger := range map[string]string{
		`["a:7311", "b:7311", "db:9100"]`:     "db:9100",
		`[a:9100,a:7311,b:7311]`:              "a:9100",
		`[a:7311, '[2001:db8::1]:7311', b:1]`: "[2001:db8::1]:7311",
	} {
		d.write(targetsFile, "- targets: "+list+"\n")
		d.run("add-node c", cli.ExitOther, `targets.yml lists "`+stranger+`"`)
		d.run("remove-node b", cli.ExitOther, `targets.yml lists "`+stranger+`"`)
	}
}

func TestListThatLosesNoOtherTargetIsUpdated(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b")
	for _, list := range []string{"[]", "[b:7311]", "[B:7311, a:7311, c:7311]"} {
		d.write(targetsFile, "- targets: "+list)
		d.run("add-node c", cli.ExitOK)
		if got, want := d.files()[targetsFile], `- targets: ["a:7311", "b:7311", "c:7311"]`; got != want {
			t.Errorf("%s became %q, want %q", list, got, want)
		}
		d.run("remove-node c", cli.ExitOK)
	}
}

func TestBothRemediesForRefusedTargetsWork(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b")
	d.write(targetsFile, "- targets: [a:7311]\n- targets: [b:7311]\n")
	refusal := d.run("add-node c", cli.ExitOther, "move the file away")

	d.write(targetsFile, regexp.MustCompile(`- targets: \[.*\]`).FindString(refusal))
	d.run("add-node c", cli.ExitOK)

	must(t, os.Remove(filepath.Join(d.dir, targetsFile)))
	d.run("remove-node c", cli.ExitOK)
}
