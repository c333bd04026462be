package scripts

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/sources"
)

// inRepository runs a script of bash at the top of the repository, and returns the words of its output.
func inRepository(t *testing.T, scratch, script string) []string {
	t.Helper()
	cmd := exec.Command("bash", "-euc", script)
	cmd.Dir, cmd.Env, cmd.Stderr = "../..", append(os.Environ(), "scratch="+scratch), t.Output()
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s: %v", script, err)
	}
	return strings.Fields(string(out))
}

func TestOverlayForOtherSystemsSelectsTheFilesOfMacOS(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	if _, err := os.Stat("../../.git"); err != nil {
		t.Skip("the overlay needs a clone")
	}
	sources.DependOn(t, "../..")
	const list = `go list -e -find -f '{{range .GoFiles}}{{$.ImportPath}}/{{.}} {{end}}' `
	scratch := t.TempDir()
	inRepository(t, scratch, `. .ci/platforms.sh; overlay_without_linux "$scratch/overlay" >"$scratch/overlay.json"`)
	got := inRepository(t, scratch, list+`-overlay "$scratch/overlay.json" ./...`)
	want := inRepository(t, scratch, "GOOS=darwin "+list+"./...")

	for _, file := range want {
		if !slices.Contains(got, strings.Replace(file, "_darwin.go", "_linux.go", 1)) {
			t.Errorf("the overlay has nothing in place of %s; a file NAME_darwin.go needs a NAME_linux.go", file)
		}
	}
	for _, file := range got {
		if !slices.Contains(want, strings.Replace(file, "_linux.go", "_darwin.go", 1)) {
			t.Errorf("the overlay selects %s, which macOS does not compile", file)
		}
	}
}
