package languages

import "testing"

func TestClients(t *testing.T) {
	for _, server := range []string{"../lockserver", "../../lockcore", "../../replication"} {
		DependOn(t, server)
	}
	for _, language := range All {
		t.Run(language, func(t *testing.T) {
			t.Log(Check(t, "../../client/"+language, "test"))
		})
	}
}
