package setup

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/test/ports"
)

// desk runs the commands on one folder.
type desk struct {
	t   *testing.T
	dir string
}

// newDesk returns a folder after the given command lines, which must succeed.
func newDesk(t *testing.T, lines ...string) desk {
	t.Helper()
	d := desk{t, filepath.Join(ports.SocketDir(t), "my cluster")}
	for _, line := range lines {
		d.run(line, cli.ExitOK)
	}
	return d
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// run checks a command's exit code and output. A command that fails must change no file.
func (d desk) run(line string, code int, want ...string) string {
	d.t.Helper()
	output, err := os.Create(filepath.Join(d.t.TempDir(), "output"))
	must(d.t, err)
	sys := cli.NewSystem("caddylock")
	sys.Stdout, sys.Stderr = output, output
	root := &cobra.Command{Use: "caddylock"}
	sys.SetUp(root, Commands(sys)...)
	root.SetArgs(append(strings.Fields(line), "--dir", d.dir))

	before := d.files()
	got := cli.ExitCode(root.Execute())
	must(d.t, output.Close())
	printed, err := os.ReadFile(output.Name())
	must(d.t, err)

	if got != code {
		d.t.Fatalf("%s: got code %d, want %d:\n%s", line, got, code, printed)
	}
	wantParts(d.t, string(printed), want...)
	if code != cli.ExitOK && !maps.Equal(before, d.files()) {
		d.t.Errorf("%s failed, but changed the folder", line)
	}
	return string(printed)
}

func wantParts(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("missing %q in\n%s", part, text)
		}
	}
}

// files returns all files by name, and checks that only their owner can use them.
func (d desk) files() map[string]string {
	d.t.Helper()
	files := make(map[string]string)
	root := os.DirFS(d.dir)
	must(d.t, fs.WalkDir(root, ".", func(name string, entry fs.DirEntry, err error) error {
		if os.IsNotExist(err) {
			return nil
		}
		must(d.t, err)
		info, err := fs.Stat(root, name)
		must(d.t, err)
		if runtime.GOOS != "windows" && info.Mode().Perm()&0o077 != 0 {
			d.t.Errorf("%s has the mode %s", name, info.Mode())
		}
		if entry.IsDir() {
			return nil
		}
		text, err := fs.ReadFile(root, name)
		files[name] = string(text)
		return err
	}))
	return files
}

func (d desk) write(name, text string) {
	d.t.Helper()
	must(d.t, os.MkdirAll(filepath.Dir(filepath.Join(d.dir, name)), 0o700))
	must(d.t, os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600))
}

// certificate returns a node's certificate, which the folder's CA must have issued for host.
func (d desk) certificate(folder, host string) *x509.Certificate {
	d.t.Helper()
	files := d.files()
	pair, err := tls.X509KeyPair([]byte(files["nodes/"+folder+"/node.pem"]), []byte(files["nodes/"+folder+"/node-key.pem"]))
	must(d.t, err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(files[caFile]))
	_, err = pair.Leaf.Verify(x509.VerifyOptions{Roots: roots, DNSName: host})
	must(d.t, err)
	return pair.Leaf
}

func TestInitTakesNamesAndAddresses(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init Lock-A.example.com,192.0.2.1 [2001:db8::1]:7400")
	d.certificate("lock-a.example.com", "lock-a.example.com")
	d.certificate("192.0.2.1", "192.0.2.1")
	d.certificate("2001_db8__1_7400", "2001:db8::1")

	files := d.files()
	wantParts(t, files["teams/default/client.env"], "LOCK_ADDR=lock-a.example.com:7301,192.0.2.1:7301,[2001:db8::1]:7400\n", `my cluster/teams/default/ca.pem"`)
	wantParts(t, files["nodes/2001_db8__1_7400/Caddyfile"], "\t:7400 {", "https://:7410 {")
	for _, name := range []string{mainFile, settingsFile, secretFile} {
		if files["nodes/lock-a.example.com/"+name] != files["nodes/192.0.2.1/"+name] {
			t.Errorf("%s differs between nodes with the same port", name)
		}
	}
}

func TestEachSecretIsInOneFile(t *testing.T) {
	t.Parallel()
	files := newDesk(t, "init a b c", "add-team billing").files()
	token := regexp.MustCompile(`TOKEN=(.*)`).FindStringSubmatch(files["teams/billing/client.env"])[1]
	all := strings.Join(slices.Collect(maps.Values(files)), "\n")
	for _, secret := range []string{token, files[caKeyFile], files["nodes/a/node-key.pem"], files[operatorPasswordFile], files[scrapeDir+"password"]} {
		if n := strings.Count(all, strings.TrimSpace(secret)); n != 1 {
			t.Errorf("%q appears %d times", secret, n)
		}
	}
	wantParts(t, files["nodes/c/cluster.caddyfile"], fmt.Sprintf("client billing {\n\t\ttoken_sha256 %x\n\t\tallow acquire billing/*\n", sha256.Sum256([]byte(token))))
}

func TestInitSaysWhichModeAndWhy(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ args, printed, setting string }{
		{"a", "Mode: a single node", "# The only node is a:7301"},
		{"a b", "Mode: sync, because", "replication sync"},
		{"a b c", "Mode: quorum, because", "replication quorum"},
		{"a b c --replication async", "Mode: async, as --replication says", "replication async"},
	} {
		d := newDesk(t)
		d.run("init "+c.args, cli.ExitOK, c.printed, "Next steps")
		wantParts(t, d.files()["nodes/a/cluster.caddyfile"], c.setting)
	}
}

func TestBadArgumentsWriteNothing(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	for line, want := range map[string]string{
		"init":                          "expected the name or address",
		"init a A:7301":                 "a:7301 twice",
		"init a:7301 a:7311":            "collide",
		"init localhost 127.0.0.1":      "the same address",
		"init [::1] localhost":          "the same address",
		"init localhost:7311 127.0.0.1": "collide",
		"init a localhost":              "loopback",
		"init 0.0.0.0":                  "cannot dial",
		"init 10.0.0.256":               "10.0.0.256",
		"init lock_a lock_b":            "TLS does not work",
		"init a-.example.com":           "TLS does not work",
		"init db--1":                    "TLS does not work",
		"remove-team":                   "expected the team's name",
		"remove-team ../ca":             "no name for a team",
		"init ../a":                     "/a",
		"init a:65530":                  "from 1 to 65525",
		"init a b --replication quorum": "survives no failure",
		"init a --replication sync":     "single node",
		"init a b --replication raft":   "quorum, sync or async",
		"init a --team ../x":            "no name for a team",
		"init a --team büro":            "use up to 64 ASCII letters",
		"init a --team x --team X":      "already has the team",
		"init a --valid-for 30":         "unit",
		"add-team x":                    "has no cluster",
		"add-node x":                    "has no cluster",
		"renew-certs cluster":           "--dir",

		"init a b c d e f g h i j k l m n o p q":      "at most 16",
		"init --in-place " + strings.Repeat("a.", 50): "too long",
	} {
		d.run(line, cli.ExitUsage, want)
	}
}

func TestCommandsOverwriteNothing(t *testing.T) {
	t.Parallel()
	d := newDesk(t)
	d.write("prometheus/prometheus.yml", "mine")
	d.run("init a", cli.ExitUsage, "prometheus.yml already exists")

	d = newDesk(t, "init a b")
	d.write("teams/x/client.env", "LOCK_ADDR=mine")
	d.write("nodes/c/node.pem", "mine")
	for line, want := range map[string]string{
		"init x y":               "already exists",
		"add-team default":       "already has the team",
		"add-team x":             "already exists",
		"add-team y --keys a*/b": "--keys",
		"add-node lock_c":        "TLS does not work",
		"remove-team x":          "no team x; it has default",
		"replace-token Default":  "no team Default",
		"add-node b":             "twice",
		"add-node c":             "already exists",
	} {
		d.run(line, cli.ExitUsage, want)
	}

	must(t, os.Remove(filepath.Join(d.dir, "nodes/b", settingsFile))) // Some editors replace a link with a file.
	d.write("nodes/b/cluster.caddyfile", d.files()[settingsFile]+"max_lease 1h\n")
	d.run("add-team y", cli.ExitOther, "differ")
	d.run("deploy", cli.ExitOther, "differ")
}

func TestSecondOfTwoConcurrentChangesIsRefused(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a")
	f, err := openFolder(d.dir)
	must(t, err)
	_, err = prepareTeam(f, newTeam("slow", nil))
	must(t, err)
	d.run("add-team fast", cli.ExitOK)
	wantParts(t, fmt.Sprint(f.save()), "has just been changed")

	d.write(stagingDir+"/0", "")
	d.run("add-team slow", cli.ExitOther, "another command is changing")
}

func TestAddedNodeIsListedEverywhereAndHasTheEdits(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a")
	before := d.files()
	for _, name := range []string{settingsFile, "nodes/a/Caddyfile", "nodes/a/cluster.caddyfile", "teams/default/client.env"} {
		d.write(name, before[name]+"# edited\n")
	}
	d.run("add-node b", cli.ExitOK, "2 nodes, in the mode sync")
	d.run("add-node c:7400", cli.ExitOK, "enough for 'replication quorum'")

	d.certificate("c_7400", "c")
	files := d.files()
	for name, parts := range map[string][]string{
		"nodes/a/node.caddyfile":         {"advertise a:7301", "peer_tls"},
		"nodes/a/cluster.caddyfile":      {"\npeers a:7301 b:7301 c:7400\nreplication sync\n", "# edited"},
		"nodes/c_7400/cluster.caddyfile": {files["nodes/a/cluster.caddyfile"]},
		"nodes/c_7400/secret":            {files["nodes/a/secret"]},
		"nodes/c_7400/Caddyfile":         {"\t:7400 {", "https://:7410 {", "# edited"},
		"teams/default/client.env":       {"LOCK_ADDR=a:7301,b:7301,c:7400\n", ",https://c:7410\n", "# edited"},
		operatorEnvFile:                  {"https://b:7311,https://c:7410\n"},
		targetsFile:                      {`"b:7311", "c:7410"]`},
	} {
		wantParts(t, files[name], parts...)
	}
}

func TestRenewalChangesOnlyTheCertificates(t *testing.T) {
	t.Parallel()
	d := newDesk(t, "init a b --valid-for 1h")
	before := d.files()
	d.run("renew-certs", cli.ExitOK, "Renewed 2 certificates")
	for name, text := range d.files() {
		if changed := text != before[name]; changed != strings.HasSuffix(name, certFile) {
			t.Errorf("%s: changed is %t", name, changed)
		}
	}
	if left := time.Until(d.certificate("b", "b").NotAfter); left < 364*day {
		t.Errorf("the certificate lasts for %s, want a year", left)
	}
	d.run("renew-certs --valid-for 4000d", cli.ExitOK, "when the CA expires")
}

func TestAnotherCASignsOnceTheNodesTrustIt(t *testing.T) {
	t.Parallel()
	other := newDesk(t, "init x").files()
	fresh, moved := newDesk(t), newDesk(t, "init a")
	for _, d := range []desk{fresh, moved} {
		d.write(caFile, other[caFile]+other[caKeyFile])
		d.write(caKeyFile, other[caKeyFile])
	}

	fresh.run("init a", cli.ExitOK)
	fresh.certificate("a", "a")
	if got := fresh.files()["teams/default/ca.pem"]; got != other[caFile] {
		t.Errorf("the team got %q, want only the CA's certificate", got)
	}

	moved.run("renew-certs", cli.ExitOther, "would reject")
	moved.run("add-node b", cli.ExitOther, "would reject")
	moved.write("nodes/a/ca.pem", moved.files()["nodes/a/ca.pem"]+other[caFile])
	must(t, os.Remove(filepath.Join(moved.dir, "nodes/a", keyFile)))
	moved.run("renew-certs", cli.ExitOK)
	moved.certificate("a", "a")
}

func TestInitTakesCommasWithSpacesAndNamesItsNodes(t *testing.T) {
	t.Parallel()
	newDesk(t).run("init a, b, c", cli.ExitOK, "Nodes: a:7301 b:7301 c:7301")
}

func TestAddTeamSaysThatTheDefaultTeamSharesItsKeys(t *testing.T) {
	t.Parallel()
	newDesk(t, "init a").run("add-team x", cli.ExitOK, "The team default may lock these keys too")
	newDesk(t, "init a --team y").run("add-team x", cli.ExitOK, "x/*\n\nNext steps")
}

func TestPrometheusOfATrialEvaluatesAsOftenAsItScrapes(t *testing.T) {
	t.Parallel()
	wantParts(t, newDesk(t, "init localhost").files()["prometheus/prometheus.yml"], "scrape_interval: 15s", "evaluation_interval: 15s")
}
