//go:build unix

package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// fakeGo replaces the go command. Its release is $INSTALLED, and it can fetch others if $FETCHES is
// set. The xcaddy that it installs writes the release in use to the output file, and so does
// its build.
const fakeGo = `#!/bin/sh
release=$INSTALLED
chosen=${GOTOOLCHAIN:-$DEFAULT}
[ "$*" != "env GOTOOLCHAIN" ] || { echo "$chosen"; exit; }
case $chosen in
go*) if [ -n "$FETCHES" ]; then release=${chosen#go}; else echo "go: download $chosen: forbidden" >&2; exit 1; fi ;;
esac
case "$*" in
"env GOVERSION") echo "go$release" ;;
"env GOEXE") echo "$SUFFIX" ;;
"env GOFLAGS") echo "$GOFLAGS" ;;
version*) echo "$2: go$release" ;;
"mod download"*) [ -n "$COPIED" ] && printf '{\n\t"Dir": "/copy",\n}\n' ;;
test*) echo "go$release cgo=$CGO_ENABLED $GOFLAGS: $*"; exit "${STATUS:-0}" ;;
build*) echo "$release" >"caddylock$SUFFIX" ;;
install*) printf '#!/bin/sh\necho "%s" >"$4"\n' "$release" >"$GOBIN/xcaddy"; chmod +x "$GOBIN/xcaddy" ;;
esac
`

// build runs the xcaddy.sh in dir. It returns the Go release that built caddy, or "" if the build
// failed, and the output.
func build(t *testing.T, dir string, environ []string) (release, output string) {
	t.Helper()
	_ = os.Remove(filepath.Join(dir, "caddy"))
	_ = os.Remove(filepath.Join(dir, "caddylock"))
	cmd := exec.Command(filepath.Join(dir, "xcaddy.sh"))
	cmd.Env = append([]string{"PATH=" + filepath.Join(dir, "bin") + ":" + os.Getenv("PATH"), "TMPDIR=" + t.TempDir(), "DEFAULT=auto"}, environ...)
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		t.Fatal(err)
	}
	built, _ := os.ReadFile(filepath.Join(dir, "caddy"))
	if (err == nil) != (len(built) > 0) {
		t.Errorf("%q: the exit status (%v) does not match the binary (%q): %s", environ, err, built, out)
	}
	if command, _ := os.ReadFile(filepath.Join(dir, "caddylock")); string(command) != string(built) {
		t.Errorf("%q: caddylock is built with %q and caddy with %q", environ, command, built)
	}
	return strings.TrimSpace(string(built)), string(out)
}

func TestBuildUsesPinnedOrNewerGo(t *testing.T) {
	t.Parallel()
	dir, pinned := withFakeGo(t, "xcaddy.sh"), pinnedGo(t)
	for _, c := range []struct {
		name       string
		environ    []string
		release    string
		wantOutput string
	}{
		{"older Go", []string{"INSTALLED=1.26.8", "FETCHES=1"}, pinned, ""},
		{"older Go with GOTOOLCHAIN=auto", []string{"INSTALLED=1.26.8", "FETCHES=1", "DEFAULT=local", "GOTOOLCHAIN=auto"}, pinned, ""},
		{"much older Go", []string{"INSTALLED=1.21.0", "FETCHES=1"}, pinned, ""},
		{"newer Go", []string{"INSTALLED=1.99.10", "FETCHES=1"}, "1.99.10", ""},
		{"the user selects", []string{"INSTALLED=1.26.8", "FETCHES=1", "GOTOOLCHAIN=go1.26.10"}, "1.26.10", "set GOTOOLCHAIN=auto"},
		{"the user selects the installed Go", []string{"INSTALLED=1.26.8", "FETCHES=1", "GOTOOLCHAIN=local"}, "1.26.8", "set GOTOOLCHAIN=auto"},
		{"Go's settings forbid a download", []string{"INSTALLED=1.26.8", "FETCHES=1", "DEFAULT=local"}, "1.26.8", "warning: Go 1.26.8 may have known vulnerabilities; set GOTOOLCHAIN=auto to get Go " + pinned + "\n"},
		{"Go's settings select a release", []string{"INSTALLED=1.26.8", "FETCHES=1", "DEFAULT=go1.26.10"}, "1.26.10", "set GOTOOLCHAIN=auto"},
		{"the fetch fails", []string{"INSTALLED=1.26.8"}, "1.26.8", "warning: Go 1.26.8 may have known vulnerabilities; install Go " + pinned},
		{"the fetch fails and Go is too old", []string{"INSTALLED=1.25.9"}, "", "Go 1.25.9 is too old; install Go " + pinned},
		{"Go predates GOTOOLCHAIN", []string{"INSTALLED=1.20.1", "DEFAULT="}, "", "Go 1.20.1 is too old; install Go " + pinned},
		{"the user chooses one that is too old", []string{"INSTALLED=1.25.9", "GOTOOLCHAIN=local"}, "", "Go 1.25.9 is too old; set GOTOOLCHAIN=auto"},
		{"the user chooses one that cannot be fetched", []string{"INSTALLED=1.26.8", "GOTOOLCHAIN=go1.26.10"}, "", "the selected Go is unavailable; set GOTOOLCHAIN=auto"},
	} {
		release, output := build(t, dir, c.environ)
		if release != c.release || !strings.Contains(output, c.wantOutput) || c.wantOutput == "" && strings.Contains(output, "warning") {
			t.Errorf("%s: built with %q, want %q and %q in\n%s", c.name, release, c.release, c.wantOutput, output)
		}
	}
}

func TestProgramsForWindowsEndInExe(t *testing.T) {
	t.Parallel()
	dir := withFakeGo(t, "xcaddy.sh")
	cmd := exec.Command(filepath.Join(dir, "xcaddy.sh"))
	cmd.Env = []string{"PATH=" + filepath.Join(dir, "bin") + ":" + os.Getenv("PATH"), "INSTALLED=1.99.0", "SUFFIX=.exe"}
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	for _, program := range []string{"caddy.exe", "caddylock.exe"} {
		if _, err := os.Stat(filepath.Join(dir, program)); err != nil {
			t.Error(err)
		}
	}
}

func TestTestCommandHasTheSettingsOfTheBuildAndPassesArgumentsOn(t *testing.T) {
	t.Parallel()
	dir, pinned := withFakeGo(t, "xcaddy.sh"), pinnedGo(t)
	for _, c := range []struct{ args, tier, cgo, timeout, want string }{
		{"", "", "0", "10m", "./..."},
		{"", "ci", "0", "1h", "./..."},
		{"-count=1 -p 2", "", "0", "10m", "./... -count=1 -p 2"},
		{"-count=100", "", "0", "1h", "./... -count=100"},
		{"-run Pool -v", "", "0", "1h", "./... -run Pool -v"},
		{"-run . -v", "", "0", "1h", "./... -run . -v"},
		{"-v ./lockcore", "", "0", "10m", "-v ./lockcore"},
		{"-args ./file", "", "0", "1h", "./... -args ./file"},
		{"-race ./client", "", "", "1h", "-race ./client"},
	} {
		cmd := exec.Command(filepath.Join(dir, "xcaddy.sh"), strings.Fields("test "+c.args)...)
		cmd.Env = []string{"PATH=" + filepath.Join(dir, "bin") + ":" + os.Getenv("PATH"), "INSTALLED=1.26.8", "DEFAULT=auto", "FETCHES=1", "GOFLAGS=-x", "STATUS=3", "CADDYLOCK_FULL_TESTS=" + c.tier}
		out, _ := cmd.CombinedOutput()
		want := "go" + pinned + " cgo=" + c.cgo + " -trimpath -tags=nobadger,nomysql,nopgx -x: test -vet=off -timeout=" + c.timeout + " " + c.want + "\n"
		if string(out) != want || cmd.ProcessState.ExitCode() != 3 {
			t.Errorf("%q: got %q and %v, want %q and the status 3", c.args, out, cmd.ProcessState, want)
		}
	}
}

func TestManualPinsTheVersionsOfTheBuild(t *testing.T) {
	t.Parallel()
	pinned := regexp.MustCompile(`(?m)^CADDY=(.*)\nCADDY_L4=(.*)$`).FindStringSubmatch(source(t, "xcaddy.sh"))
	want := "xcaddy build " + pinned[1] + " --with github.com/mholt/caddy-l4@" + pinned[2] + " "
	if !strings.Contains(source(t, "docs/start/install.md"), want) {
		t.Errorf("docs/start/install.md lacks %q", want)
	}
}
