package setup

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// wantInOrder checks that each part follows the one before.
func wantInOrder(t *testing.T, text string, parts ...string) {
	t.Helper()
	rest := text
	for _, part := range parts {
		var found bool
		if _, rest, found = strings.Cut(rest, part); !found {
			t.Fatalf("want %q in this order in\n%s", parts, text)
		}
	}
}

func TestRemovedNodeIsNamedInNoFile(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init old.example a b c:7400 --team x --team y")
	d.write(settingsFile, d.files()[settingsFile]+"# edited\n")
	d.run("remove-node Old.example", cli.ExitOK, "3 nodes, in the mode quorum")

	files := d.files()
	for name, text := range files {
		if strings.Contains(name+text, "old.example") {
			t.Errorf("%s remains, or names the node:\n%s", name, text)
		}
	}
	wantParts(t, files["nodes/b/cluster.caddyfile"], "\npeers a:7301 b:7301 c:7400\nreplication quorum\n", "# edited")
	wantParts(t, files["teams/y/client.env"], "LOCK_ADDR=a:7301,b:7301,c:7400\n")
	d.run("add-node old.example", cli.ExitOK)
}

func TestQuorumStopsTheRemovedNodeLastAndOtherModesFirst(t *testing.T) {
	t.Parallel()
	const deploy, status, stop = "caddylock deploy", "caddylock status", "ssh -t b sudo systemctl disable --now caddylock\n"
	const check, inform = "1. Check that the table of nodes lists b:7301 beside a:7301 and c:7301 and d:7301.", "2. Give the teams"
	for setting, steps := range map[string][]string{
		"replication quorum":             {check, status, inform, deploy, "3 of 3 voters", status, stop},
		`replication "quorum" # for now`: {inform, deploy, status, stop},
		"replication sync":               {check, status, inform, status, stop, deploy},
		"# replication quorum":           {"mode async", check, status, inform, status, stop, deploy},
	} {
		d := newDesk(t, "init a b c d")
		d.edit("replication quorum", setting)
		wantInOrder(t, d.run("remove-node b", cli.ExitOK), steps...)
	}
}

func TestProgramsOfAReplacedPairAreToldThatTheyHaveNoFailover(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b", "add-node c")
	d.run("remove-node a", cli.ExitOK, "lists only one of them has no failover until it restarts")
	if printed := d.run("remove-node b", cli.ExitOK); strings.Contains(printed, "failover") {
		t.Errorf("a restart gives no failover with a single node, but got\n%s", printed)
	}
}

func TestRemovalThatLeavesNoWorkingClusterIsRefused(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b c:7400")
	for line, want := range map[string]string{
		"remove-node":       "expected the name or address",
		"remove-node a,b":   "expected one node",
		"remove-node ../ca": "/ca",
		"remove-node c":     "no node c:7301; choose from a:7301, b:7301, c:7400",
		"remove-node a":     "would survive no failure, so its nodes would reject the files; first run 'caddylock add-node' and deploy",
	} {
		d.run(line, cli.ExitUsage, want)
	}
	d.edit("replication quorum", "replication {$MODE}")
	d.run("remove-node a", cli.ExitOther, `replication is "{$MODE}"`)

	newDesk(t, "init a").run("remove-node a", cli.ExitUsage, "the last node", "'caddylock add-node' and deploy")
}

func TestRestOfAPairGetsTheFilesOfASingleNode(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b")
	d.edit("max_lease 14d", "max_lease 1d")
	pair := d.files()
	d.run("remove-node a", cli.ExitOK, "It survives no failure")

	got, single := d.files(), newDesk(t, "init b").files()
	for _, name := range []string{"nodes/b/" + identityFile, "nodes/b/" + installFile, targetsFile} {
		if got[name] != single[name] {
			t.Errorf("%s is\n%s\nwant\n%s", name, got[name], single[name])
		}
	}
	if want := strings.Replace(pair[settingsFile], "peers a:7301 b:7301\nreplication sync\n", "# The only node is b:7301\n", 1); got[settingsFile] != want {
		t.Errorf("got the settings\n%s\nwant\n%s", got[settingsFile], want)
	}

	d.run("add-node a", cli.ExitOK)
	if name := "nodes/b/" + identityFile; d.files()[name] != pair[name] {
		t.Errorf("in a pair again, %s is\n%s\nwant\n%s", name, d.files()[name], pair[name])
	}
}

func TestOnlyClusterOptionsAndTheirBlocksAreDeleted(t *testing.T) {
	t.Parallel()
	const kept = "# secret\r\naccess {\r\n\tsecret x\r\n}\r\n"
	text := "  peer_tls { # {\r\n\ttrust_pool file {\r\n\t\tpem_file \"}\"\r\n\t}\r\n}\r\n" + kept + "peer_tls\r\nsecret {env.SECRET}"
	if got := withoutClusterOptions(text); got != kept {
		t.Errorf("got %q, want %q", got, kept)
	}
}

func TestEarlierScriptLetsTheRestOfAPairBecomeSingle(t *testing.T) {
	t.Parallel()
	d := newEarlierDesk(t)
	d.run("remove-node a", cli.ExitOK)
	condition := regexp.MustCompile(`.*address_in \..*`).FindString(template("install-node.sh"))
	wantParts(t, condition, otherNodeNow)
	wantParts(t, d.files()["nodes/b/"+installFile], condition)
	d.run("add-team z", cli.ExitOK)
}

func TestNodeThatRunsInPlaceKeepsItsFolderWithTheNewSettings(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init --in-place a b")
	settings := d.files()[settingsFile]
	must(t, os.Remove(filepath.Join(d.dir, "nodes/a", settingsFile)))
	d.write("nodes/a/"+settingsFile, settings) // A system without links has such copies.

	wantInOrder(t, d.run("remove-node a", cli.ExitOK), "caddy stop", "caddy reload", "rm -r")
	d.certificate("a", "a")
	wantParts(t, d.files()["nodes/a/"+settingsFile], "# The only node is b:7301")
	d.run("add-team x", cli.ExitOK)

	key := d.files()["nodes/a/"+keyFile]
	d.run("add-node a", cli.ExitOK, "For one that still runs, write reload")
	if d.files()["nodes/a/"+keyFile] != key {
		t.Error("the node that came back has another key")
	}
}
