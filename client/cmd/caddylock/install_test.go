package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/platform"
)

const module = "github.com/caddylock/caddylock"

// A replace directive in go.mod, or a file name that a module cannot contain, breaks only this way
// of building. The test needs no network, because this machine's module cache acts as the proxy.
func TestInstallsFromGitURL(t *testing.T) {
	platform.SkipOnWindows(t, "makes file URLs of Unix paths")
	effort.SkipUnlessFull(t, "compiles the command with other flags")
	repository, bin := snapshot(t, "v0.9.0"), t.TempDir()
	downloads := filepath.Join(run(t, "go", "env", "GOMODCACHE"), "cache", "download")
	for name, value := range map[string]string{
		"GIT_ALLOW_PROTOCOL": "file",
		"GIT_CONFIG_COUNT":   "1",
		"GIT_CONFIG_KEY_0":   "url.file://" + filepath.ToSlash(repository) + ".insteadOf",
		"GIT_CONFIG_VALUE_0": "https://" + module,
		"GONOPROXY":          module,
		"GOPROXY":            "file://" + filepath.ToSlash(downloads),
		"GOSUMDB":            "off",
		"GOTOOLCHAIN":        "local",
		"GOMODCACHE":         t.TempDir(),
		"GOBIN":              bin,
	} {
		t.Setenv(name, value)
	}
	t.Chdir(bin)
	// Without -trimpath, the build cache would not recognise the sources in their new directory.
	run(t, "go", "install", "-trimpath", "-modcacherw", module+"/client/cmd/caddylock@latest")
	if got, want := run(t, filepath.Join(bin, "caddylock"), "version"), "caddylock version v0.9.0"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// snapshot commits the working tree to a new repository, and returns the repository's directory.
func snapshot(t *testing.T, tag string) string {
	t.Helper()
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	dir := t.TempDir()
	run(t, "git", "init", "--quiet", "--bare", dir)
	git := []string{"-C", "../../..", "--git-dir", dir, "--work-tree", ".", "-c", "user.name=test", "-c", "user.email=test@example.com"}
	for _, args := range [][]string{{"add", "."}, {"commit", "-m", "Snapshot"}, {"tag", tag}} {
		run(t, "git", slices.Concat(git, args)...)
	}
	return dir
}

func run(t *testing.T, name string, args ...string) (stdout string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stderr = t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return strings.TrimSpace(string(out))
}
