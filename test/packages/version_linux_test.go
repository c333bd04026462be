package packages

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// history prints the version after each commit and tag. Most commits have the same time, as they do
// after a rebase.
const history = `
git init -q
git config user.name test
git config user.email test@example.com
commit() { GIT_COMMITTER_DATE="@$time +0000" git commit -q --allow-empty -m change; "$0"; }
number() { echo "const Number = \"$1\"" >internal/version/version.go; git add .; commit; }
mkdir -p internal/version
time=1800000000
number 0.1.0
for _ in $(seq 11); do commit; done
time=1800000001
commit
for tag in 0.1.0-rc.2 0.1.0-rc.10 0.1.0 0.1.1 0.9.0 0.10.0; do
	number ${tag%-*}
	git tag v$tag; "$0"
	commit
	git tag not-v$tag
	commit
done
number 1.0.0
git tag v1.0.0-rc.1; "$0"
git tag -a -m release v1.0.0; "$0"
`

func TestVersionsSortInOrderOfHistory(t *testing.T) {
	m := boot(t)
	script, err := filepath.Abs("../../packaging/version.sh")
	must(t, err)
	cmd := exec.Command("sh", "-ec", history, script)
	cmd.Dir, cmd.Env, cmd.Stderr = t.TempDir(), []string{"PATH=" + os.Getenv("PATH")}, t.Output()
	output, err := cmd.Output()
	must(t, err)
	versions := strings.Fields(string(output))
	if last := versions[len(versions)-1]; last != "1.0.0" {
		t.Errorf("the tag v1.0.0 has the version %s", last)
	}
	for i, later := range versions[1:] {
		m.run(fmt.Sprintf("dpkg --compare-versions %s lt %s", versions[i], later))
		m.run(fmt.Sprintf("rpm --eval '%%{lua:print(rpm.vercmp(%q, %q))}'", versions[i], later), "-1")
	}
}
