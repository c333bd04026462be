package languages

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
)

func TestMain(m *testing.M) {
	effort.RaiseParallelism()
	m.Run()
}

func TestClients(t *testing.T) {
	for _, server := range []string{"../lockserver", "../../lockcore", "../../replication"} {
		DependOn(t, server)
	}
	for _, language := range All {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			t.Log(Check(t, "../../client/"+language, "test"))
		})
	}
}
