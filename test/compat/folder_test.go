package compat

import (
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// recordedPlace stands for a folder's own path in its recorded files.
const recordedPlace = "/srv/cluster"

// newFolderFormats has the releases that linked the nodes' rules, and put the CA into client.env.
var newFolderFormats = []string{"0.5", "0.7"}

// trialPorts are the lock ports in the recorded folder "trial".
var trialPorts = []uint16{7401, 7402, 7403}

// initArguments has the arguments of each recorded folder. The tests of package setup read "packaged" too.
var initArguments = map[string]string{
	"packaged": "a b --team x --team y",
	"trial":    "127.0.0.1:7401 127.0.0.1:7402 127.0.0.1:7403 --team x",
}

// folder is a folder of init, with a home in which commands run.
type folder struct {
	t    *testing.T
	home *caddytest.Home
	dir  string
}

func newFolder(t *testing.T) folder {
	home := caddytest.NewHome(t)
	return folder{t, home, filepath.ToSlash(home.Path("cluster"))}
}

// restoreFolder copies a recorded folder. It replaces each of the old strings with the new one after it.
func restoreFolder(t *testing.T, r *release, name string, oldAndNew ...string) folder {
	f := newFolder(t)
	copyFolder(t, f.dir, r.unpack(t, "folders/"+name), append(oldAndNew, recordedPlace, f.dir)...)
	f.restoreLinks()
	return f
}

// linkSuffix marks a recorded file that has the target of a symbolic link.
const linkSuffix = ".symlink"

func (f folder) restoreLinks() {
	records, _ := filepath.Glob(f.dir + "/nodes/*/*" + linkSuffix)
	for _, name := range records {
		target := filepath.FromSlash(readFile(f.t, name))
		if err := os.Symlink(target, strings.TrimSuffix(name, linkSuffix)); err != nil {
			f.t.Skipf("the folder has symbolic links, which this user cannot make: %v", err)
		}
		if err := os.Remove(name); err != nil {
			f.t.Fatal(err)
		}
	}
}

// copyFolder copies files for their owner only, with replacements in their names and their text.
//
// A record keeps a symbolic link as a text file with [linkSuffix], because the archive has only plain
// files. [folder.restoreLinks] turns it back.
func copyFolder(t *testing.T, to, from string, oldAndNew ...string) {
	t.Helper()
	replacer := strings.NewReplacer(oldAndNew...)
	err := fs.WalkDir(os.DirFS(from), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		target := filepath.Join(to, replacer.Replace(name))
		if entry.IsDir() {
			return os.MkdirAll(target, 0o700)
		}
		if entry.Type() == fs.ModeSymlink && *record != "" {
			link, err := os.Readlink(filepath.Join(from, name))
			writeFile(t, target+linkSuffix, link)
			return err
		}
		writeFile(t, target, replacer.Replace(readFile(t, filepath.Join(from, name))))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// output returns what a command prints, which must succeed.
func (f folder) output(cmd *exec.Cmd) string {
	f.t.Helper()
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		f.t.Fatalf("%v: %v\n%s%s", cmd.Args, err, out, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// setUp runs a setup command on the folder.
func (f folder) setUp(args string) string {
	f.t.Helper()
	return f.output(f.home.Command(append(strings.Fields("lock "+args), "--dir", f.dir)...))
}

// as returns a "caddy lock" command with the variables of one of the folder's environment files.
func (f folder) as(envFile, args string) *exec.Cmd {
	cmd := f.home.Command(strings.Fields("lock " + args)...)
	for line := range strings.Lines(readFile(f.t, filepath.Join(f.dir, envFile))) {
		name, value, isVariable := strings.Cut(strings.TrimSpace(line), "=")
		if isVariable {
			cmd.Env = append(cmd.Env, name+"="+strings.Trim(value, `"`))
		}
	}
	return cmd
}

// useAlone runs a command with a copy of an environment file, as on a machine that lacks the folder's CA file.
func (f folder) useAlone(envFile, args string) {
	f.t.Helper()
	home := caddytest.NewHome(f.t)
	text := readFile(f.t, filepath.Join(f.dir, envFile))
	writeFile(f.t, home.Path("client.env"), strings.ReplaceAll(text, f.dir, "/does/not/exist"))
	f.output(home.Command(append(strings.Fields("lock "+args), "--envfile", home.Path("client.env"))...))
}

// await repeats a command until it prints the text.
func (f folder) await(envFile, args, text string) {
	f.t.Helper()
	poll.UntilNil(f.t, func() error {
		out, err := f.as(envFile, args).CombinedOutput()
		if !strings.Contains(string(out), text) {
			return fmt.Errorf("%s: got %q (%v), want %q", args, out, err, text)
		}
		return nil
	})
}

// caddyfiles returns the path of each node's Caddyfile.
func (f folder) caddyfiles() []string {
	f.t.Helper()
	names, _ := filepath.Glob(f.dir + "/nodes/*/Caddyfile")
	if len(names) == 0 {
		f.t.Fatalf("%s has no nodes", f.dir)
	}
	return names
}

// validate installs each packaged node's files in a directory of the test, and validates them.
func (f folder) validate() {
	f.t.Helper()
	for _, caddyfile := range f.caddyfiles() {
		home := caddytest.NewHome(f.t)
		copyFolder(f.t, home.Dir, filepath.Dir(caddyfile), "/etc/caddylock", filepath.ToSlash(home.Dir))
		f.output(home.Command("validate", "--config", home.Path("Caddyfile")))
	}
}

func TestRecordedFoldersStayValidThroughEveryCommand(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	if *record != "" {
		for name, args := range initArguments {
			f := newFolder(t)
			f.setUp("init --valid-for 3650d " + args)
			copyFolder(t, toPack("folders/"+name), f.dir, f.dir, recordedPlace)
		}
		return
	}

	eachRelease(t, toRestore(since("0.4"), newFolderFormats...), func(t *testing.T, r *release) {
		f := restoreFolder(t, r, "packaged")
		f.validate()
		for _, args := range []string{"add-team z", "remove-team y", "replace-token x", "add-node c", "remove-node a", "renew-certs", "upgrade-folder"} {
			f.setUp(args)
		}
		f.validate()

		single := restoreFolder(t, r, "packaged")
		single.setUp("remove-node a")
		single.validate()
	})
}

func TestRecordedFolderRunsAClusterThroughItsUpgrade(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	if *record != "" {
		return
	}

	eachRelease(t, toRestore(since("0.4"), newFolderFormats...), func(t *testing.T, r *release) {
		const operator, team = "operator/operator.env", "teams/x/client.env"
		f := restoreFolder(t, r, "trial", freeTrialPorts(t)...)
		for _, caddyfile := range f.caddyfiles() {
			caddytest.NewHome(t).Launch(caddyfile)
		}
		f.await(operator, "status", "3 of 3 voters")
		token := f.output(f.as(team, "acquire x/held --lease 10m --wait 1m"))
		f.await(operator, "show x/held", token)
		f.await(team, "acquire z/held --try", "denied")
		if slices.Contains(since("0.7"), r) {
			f.useAlone(team, "query x/held")
			f.useAlone(team, "show x/held")
		}

		for _, args := range []string{"add-team z", "renew-certs", "upgrade-folder"} {
			f.setUp(args)
		}
		for _, caddyfile := range f.caddyfiles() {
			f.output(f.home.Command("reload", "--config", caddyfile))
		}
		f.output(f.as("teams/z/client.env", "acquire z/held --wait 1m"))
		f.await(operator, "show x/held", token)
		f.await(team, "show x/held", token)
	})
}

// freeTrialPorts returns the replacements that move the nodes of the folder "trial" to free ports.
func freeTrialPorts(t *testing.T) (oldAndNew []string) {
	for _, old := range trialPorts {
		free := netip.MustParseAddrPort(ports.FreeWithOffset(t, adminapi.PageOffset)).Port()
		oldAndNew = append(oldAndNew,
			fmt.Sprint("_", old), fmt.Sprint("_", free), // in the name of a node's folder
			fmt.Sprint(":", old), fmt.Sprint(":", free),
			fmt.Sprint(":", old+adminapi.PageOffset), fmt.Sprint(":", free+adminapi.PageOffset))
	}
	return oldAndNew
}

// initFiles records the files that init writes, which the owners' scripts copy and read.
func (p *prober) initFiles() {
	f := newFolder(p.t)
	f.setUp("init " + initArguments["packaged"])
	err := fs.WalkDir(os.DirFS(f.dir), ".", func(name string, _ fs.DirEntry, err error) error {
		p.found.add("caddy lock init writes %s", name)
		return err
	})
	if err != nil {
		p.t.Fatal(err)
	}
}
