package engine

import (
	"testing"

	"github.com/caddylock/caddylock/replication/config"
)

// An eavesdropper must not be able to test guessed names and keys against the mark.
func TestAccessMarkDependsOnSecretAndPeer(t *testing.T) {
	t.Parallel()
	marks := make(map[string]bool)
	for _, secret := range []string{"a secret of this test", "a different secret of this test"} {
		for _, to := range []string{"a:1", "b:1"} {
			a := &Agreement{config: config.Cluster{Advertise: "a:1", Secrets: []string{secret}}}
			marks[a.sign(accessSetting, to, "digest")] = true
		}
	}
	if len(marks) != 4 {
		t.Errorf("got %d distinct marks, want 4", len(marks))
	}
}
