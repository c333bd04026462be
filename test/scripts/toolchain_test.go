//go:build unix

package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"testing"
)

const toolchainScript = "packaging/toolchain.sh"

func pinnedGo(t *testing.T) string {
	t.Helper()
	return regexp.MustCompile(`(?m)^PINNED_GO=(.*)$`).FindStringSubmatch(source(t, toolchainScript))[1]
}

// withFakeGo returns a folder that has these scripts of the project, and fakeGo as bin/go.
func withFakeGo(t *testing.T, scripts ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, script := range append(scripts, toolchainScript) {
		install(t, filepath.Join(dir, script), source(t, script))
	}
	install(t, filepath.Join(dir, "bin", "go"), fakeGo)
	return dir
}

func TestStepsSwitchGoOnlyWithTheDefaultSettingAndExportTheChoice(t *testing.T) {
	t.Parallel()
	dir, pinned := withFakeGo(t, "xcaddy.sh", ".ci/steps.sh"), "go"+pinnedGo(t)
	for setting, want := range map[string]string{
		"auto":           pinned,
		"local+auto":     pinned,
		"local":          "local",
		"path":           "path",
		"local+path":     "local+path",
		"go1.26.10":      "go1.26.10",
		"go1.26.10+auto": "go1.26.10+auto",
	} {
		for _, from := range []string{"GOTOOLCHAIN", "DEFAULT"} {
			cmd := exec.Command("bash", "-c", ". .ci/steps.sh && use_build_settings && printenv GOTOOLCHAIN")
			cmd.Dir = dir
			cmd.Env = []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "INSTALLED=1.26.8", "FETCHES=1", from + "=" + setting}
			out, err := cmd.CombinedOutput()
			if err != nil || string(out) != want+"\n" {
				t.Errorf("%s=%s: got %q and %v, want %q", from, setting, out, err, want)
			}
		}
	}
}
