package clients

import (
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/environ"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/sources"
)

func TestMain(m *testing.M) {
	effort.RaiseParallelism()
	environ.Isolate()
	m.Run()
}

func TestClients(t *testing.T) {
	effort.SkipUnlessFull(t, "downloads and runs the test tools of three languages")
	for _, server := range []string{"../lockserver", "../../lockcore", "../../replication"} {
		sources.DependOn(t, server)
	}
	for _, language := range languages.All {
		t.Run(language, func(t *testing.T) {
			t.Parallel()
			t.Log(languages.Check(t, "../../client/"+language, "test"))
		})
	}
}
