package setup

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/executable"
)

// fakeMachines replaces scp, ssh and sudo. Each host is a subfolder of the result, and any other is unreachable.
func fakeMachines(t *testing.T, hosts ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, host := range hosts {
		must(t, os.Mkdir(filepath.Join(dir, host), 0o700))
	}
	for name, script := range map[string]string{
		"scp":  `shift $(($# - 2)); cd "${0%/*}/${2%:*}" || exit 255; cp -rL "$1" "${2#*:}"`,
		"ssh":  `shift $(($# - 2)); cd "${0%/*}/$1" || exit 255; sh -c "$2"`,
		"sudo": `"$@"`,
	} {
		must(t, executable.Write(filepath.Join(dir, name), "#!/bin/sh\n"+script))
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return dir
}

func TestDeployPassesNodesThatFailAndNamesThem(t *testing.T) {
	machines := fakeMachines(t, "b", "c")
	d := newDesk(t, "init a b c:7400")
	for _, name := range []string{"b", "c_7400"} {
		d.write("nodes/"+name+"/install.sh", `echo "${PWD##*/} has $(grep long_wait "${0%/*}/cluster.caddyfile")"`)
	}
	d.write(settingsFile, d.files()[settingsFile]+"long_wait 1h\n")

	d.run("deploy", cli.ExitUnavailable, "b has long_wait 1h\nc has long_wait 1h\n", "2 of 3 nodes", "stay on a (scp: unreachable);")
	d.run("deploy b c:7400", cli.ExitOK, "Deployed to 2 of 2 nodes")
	d.run("deploy d", cli.ExitUsage, "no node \"d\"")

	d.write("nodes/b/install.sh", "exit 1")
	d.run("deploy", cli.ExitOther, "c has long_wait", "a (scp: unreachable) and b (install.sh: exit status 1)")
	if left, _ := filepath.Glob(machines + "/*/*"); left != nil {
		t.Errorf("the secrets remain in %s", left)
	}
}

func TestFirstStepOfAddNodeSucceedsWithoutTheDeadMachine(t *testing.T) {
	fakeMachines(t, "b")
	d := newDesk(t, "init a b")
	d.write("nodes/b/install.sh", "true")
	printed := d.run("add-node c", cli.ExitOK, "1. Tell the running nodes. Leave out a node that is gone for good:")
	step := "deploy" + regexp.MustCompile(`caddylock deploy --dir ".*"(.*)`).FindStringSubmatch(printed)[1]

	d.run(step, cli.ExitUnavailable, "stay on a ", "leave out one that is gone for good")
	d.run(strings.Replace(step, " a", "", 1), cli.ExitOK, "1 of 1 node")
}

func TestDeployWithTheScriptOfAnEarlierFolderKeepsTheReplacedFile(t *testing.T) {
	fakeMachines(t, "a")
	d := newEarlierDesk(t)
	target := t.TempDir()
	t.Setenv("target", target)
	d.write("nodes/a/install.sh", `cd "${0%/*}"; install --compare --backup=simple -- cluster.caddyfile "$target"`)

	d.run("deploy a", cli.ExitOK)
	d.run("remove-team y", cli.ExitOK)
	d.run("deploy a", cli.ExitOK)
	replaced, err := os.ReadFile(filepath.Join(target, settingsFile+"~"))
	must(t, err)
	wantParts(t, string(replaced), "client y")
}

// The test runs the script's checks, and none of its changes.
func TestInstallTakesTheRestOfAPairOnlyOnItsOwnMachine(t *testing.T) {
	tools := fakeMachines(t)
	for _, name := range []string{"id", "getent", "caddy"} {
		must(t, executable.Write(filepath.Join(tools, name), "#!/bin/sh\necho 0"))
	}
	d := newDesk(t, "init b:730 b", "remove-node b:730")
	checks, _, _ := strings.Cut(d.files()["nodes/b/"+installFile], "# The first time")
	d.write("nodes/b/"+installFile, strings.Replace(checks, "target=/etc/caddylock", "target=../../installed", 1))

	for installed, isAccepted := range map[string]bool{"b:7301": true, "b:730": false, "a:7301": false} {
		d.write("installed/"+identityFile, "advertise "+installed+"\n")
		out, err := exec.Command("sh", filepath.Join(d.dir, "nodes/b", installFile)).CombinedOutput()
		if isAccepted {
			must(t, err)
		} else {
			wantParts(t, string(out), "this machine is the node "+installed)
		}
	}
}
