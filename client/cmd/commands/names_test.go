//go:build unix

package commands

import "testing"

func TestDefaultNameHasThePersonAndTheProgram(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		user, sudoUser string
		argv           []string
		want           string
	}{
		{"alice", "", []string{"/opt/train.py", "-c", "ls"}, "alice-train.py"},
		{"root", "", []string{"nightly-sync"}, "nightly-sync"},
		{"root", "bob", []string{"deploy"}, "bob-deploy"},
		{"alice", "", []string{"sh", "-c", "GPU=${LOCK_KEY#gpu/} exec /bin/ls -l"}, "alice-ls"},
		{"alice", "", []string{"bash", "-c", "PASSWORD='my cat here' ls"}, "alice-ls"},
		{"root", "", []string{"sh", "-c", "cd /; ls"}, "ls"},
		{"root", "", []string{"bash", "-ec", "set -u # no; cat\nexport A='b; cat' C=$(d cat e)\nls"}, "ls"},
		{"root", "", []string{"sh", "-c", `cd "$(dirname "$0")" && ./train.py cat`}, "train.py"},
		{"root", "", []string{"sh", "-e", "/opt/job.sh", "secret.sh"}, "job.sh"},
		{"root", "", []string{"sh", "job", "secret.sh"}, "sh"},
		{"root", "", []string{"publish", "secret.sh"}, "publish"},
		{"root", "", []string{"sh", "-c", "no-such-program cat \\\n /secret"}, "sh"},
		{"root", "", []string{"sh", "-c", "A=$(b $(c) cat d)"}, "sh"},
		{"root", "", []string{"sh", "-c", "A=`b cat d`"}, "sh"},
		{"root", "", []string{"sh", "-c", "read a <<END\n/secret\nEND"}, "sh"},
		{"иван", "", []string{"/opt/копия"}, "иван-копия"},
		{"root", "", []string{"sh", "-c", "./зарплата.sh secret"}, "зарплата.sh"},
		{"alice", "", []string{"sh", "-c", ""}, "alice-sh"},
	} {
		environ := map[string]string{"USER": c.user, "SUDO_USER": c.sudoUser}
		if got := defaultName(func(name string) string { return environ[name] }, programOf(c.argv)); got != c.want {
			t.Errorf("%v, %q: got %q, want %q", environ, c.argv, got, c.want)
		}
	}
}
