//go:build unix

package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// checkVariables returns the variables that the workflow passes to "publish.sh check".
func checkVariables(t *testing.T) (names []string) {
	t.Helper()
	_, step, _ := strings.Cut(source(t, ".github/workflows/publish.yml"), "publish.sh check\n")
	step, _, _ = strings.Cut(step, "\n\n")
	for _, match := range regexp.MustCompile(`(?m)^ +([A-Z_]+):`).FindAllStringSubmatch(step, -1) {
		names = append(names, match[1])
	}
	return names
}

func TestPublishCheckNamesWhatIsMissing(t *testing.T) {
	t.Parallel()
	dir := withFakeGo(t, "packaging/publish.sh")
	script := filepath.Join(dir, "packaging/publish.sh")
	install(t, filepath.Join(dir, "packaging/version.sh"), "#!/bin/sh\necho \"${VERSION:-1.2.0}\"\n")
	install(t, filepath.Join(dir, "packaging/nfpm/common.yaml"), "maintainer: A <a@example.com>\n")
	install(t, filepath.Join(dir, "bin/npm"), "#!/bin/sh\necho \"$NPM_WARNING\" >&2\n")
	complete := []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "INSTALLED=1.26.8", "DEFAULT=auto", "FETCHES=1"}
	for _, name := range checkVariables(t) {
		complete = append(complete, name+"=set")
	}
	for _, c := range []struct {
		changes   []string
		wantError string
	}{
		{nil, ""},
		{[]string{"REGISTRY_TOKEN=", "PYPI_TOKEN=", "MAVEN_USER="}, "missing: MAVEN_USER PYPI_TOKEN REGISTRY_TOKEN;"},
		{[]string{"NPM_WARNING=This command requires you to be logged in"}, "trusted publisher"},
		{[]string{"VERSION=1.2.0~rc.1"}, "is not a release"},
		{[]string{"DEFAULT=local"}, "needs the pinned Go, not Go 1.26.8; set GOTOOLCHAIN=auto"},
		{[]string{"FETCHES="}, "needs the pinned Go, not Go 1.26.8; install Go"},
		{[]string{"DEFAULT=local", "INSTALLED=" + pinnedGo(t)}, ""},
	} {
		cmd := exec.Command(script, "check")
		cmd.Env = slices.Concat(complete, c.changes)
		out, err := cmd.CombinedOutput()
		if (err == nil) != (c.wantError == "") || !strings.Contains(string(out), c.wantError) {
			t.Errorf("with %q: got %v and %q, want the error %q", c.changes, err, out, c.wantError)
		}
	}
}
