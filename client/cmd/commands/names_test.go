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
		{"alice", "", []string{"bash", "-c", "PASSWORD='my secret-word here' ls"}, "alice-bash"},
		{"alice", "", []string{"sh", "-c", ""}, "alice-sh"},
	} {
		environ := map[string]string{"USER": c.user, "SUDO_USER": c.sudoUser}
		if got := defaultName(func(name string) string { return environ[name] }, programOf(c.argv)); got != c.want {
			t.Errorf("%v, %q: got %q, want %q", environ, c.argv, got, c.want)
		}
	}
}
