//go:build unix

package scripts

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// fakeVulncheck prints $REPORT, or $COPIED when it is given the fallback database. It uses the exit
// codes of govulncheck. A binary named "clean" has no vulnerabilities.
const fakeVulncheck = `#!/bin/sh
case "$*" in *" clean") REPORT="No vulnerabilities" ;; *-db*) REPORT=$COPIED ;; esac
printf '%b\n' "$REPORT"
case "$REPORT" in
*"No vulnerabilities"*) exit 0 ;;
*Vulnerability*) exit 3 ;;
esac
exit 1
`

func TestFixableVulnerabilityFailsScan(t *testing.T) {
	t.Parallel()
	dir, pinned := withFakeGo(t, ".ci/vulnerabilities"), pinnedGo(t)
	install(t, filepath.Join(dir, "govulncheck"), fakeVulncheck)
	const (
		clean    = `=== Symbol Results ===\n\nNo vulnerabilities found.`
		offline  = `govulncheck: fetching vulnerabilities: no such host`
		ofGo     = `=== Symbol Results ===\n\nVulnerability #1: GO-1\n    Text\n  Standard library\n    Found in: net/http@go1.26.8\n    Fixed in: net/http@go1.26.10\n\nYour code is affected.`
		ofModule = `Vulnerability #1: GO-2\n  Module: example.com/m\n    Found in: example.com/m@v1.0.0\n    Fixed in: example.com/m@v1.0.1`
		unfixed  = `Vulnerability #1: GO-3\n  Module: example.com/m\n    Found in: example.com/m@v1.0.0\n    Fixed in: N/A`
	)
	for _, c := range []struct {
		name, release, report, copied string
		passes                        bool
		wantOutput                    string
	}{
		{"none", pinned, clean, "", true, ""},
		{"in Go", pinned, ofGo, "", false, "PINNED_GO in"},
		{"in a newer Go", "1.99.0", ofGo, "", false, "GO-1"},
		{"in an older Go", "1.26.8", ofGo, "", true, "NOT CHECKED: the standard library of Go " + pinned},
		{"in an older Go and in a module", "1.26.8", ofGo + `\n\n` + ofModule, "", false, "GO-2"},
		{"in a module", pinned, ofModule, "", false, "GO-2"},
		{"without a fix", pinned, unfixed, "", true, "GO-3"},
		{"one of two has a fix", pinned, unfixed + `\n\n` + ofGo, "", false, "GO-1"},
		{"none in the copy", pinned, offline, clean, true, "NOT CHECKED: vulnerabilities of the last weeks"},
		{"one in the copy", pinned, offline, ofGo, false, "GO-1"},
		{"no database", pinned, offline, "", false, "could not scan for known vulnerabilities: govulncheck: fetching"},
		{"a copy that cannot be read", pinned, offline, "govulncheck: broken", false, "could not scan for known vulnerabilities: govulncheck: broken"},
	} {
		cmd := exec.Command(filepath.Join(dir, ".ci/vulnerabilities"), filepath.Join(dir, "govulncheck"), "clean", "caddy", "clean")
		cmd.Env = []string{"PATH=" + dir + "/bin:" + os.Getenv("PATH"), "INSTALLED=" + c.release, "REPORT=" + c.report, "COPIED=" + c.copied}
		out, err := cmd.CombinedOutput()
		if (err == nil) != c.passes || !strings.Contains(string(out), c.wantOutput) {
			t.Errorf("%s: got %v, want success = %t and %q in\n%s", c.name, err, c.passes, c.wantOutput, out)
		}
	}
}
