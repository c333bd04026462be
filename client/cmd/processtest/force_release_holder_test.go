//go:build unix

package processtest

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// pagedEndpoint is a fake admin endpoint that lists the keys 1 to 7, one per page. The client
// "ours" holds all but key 2. deletes maps keys to the status with which their force-release fails.
// A lookup of any single key returns token 5, so only key 5 still has its original holder.
func pagedEndpoint(t *testing.T, deletes map[string]int) (addr string) {
	t.Helper()
	const lock = `{"key":"%v","token":"%v","holder":{"client":%q}}`
	mux := http.NewServeMux()
	mux.HandleFunc("GET /lock/keys", func(w http.ResponseWriter, r *http.Request) {
		after, _ := strconv.Atoi(r.FormValue("after"))
		key, holder := after+1, "ours"
		if key == 2 {
			holder = "theirs"
		}
		fmt.Fprintf(w, `{"keys":[`+lock+`],"more":%t,"after":"%d"}`, key, key, holder, key < 7, key)
	})
	mux.HandleFunc("/lock/keys/", func(w http.ResponseWriter, r *http.Request) {
		key := r.FormValue("key")
		if status := deletes[key]; r.Method == http.MethodDelete && status != 0 {
			http.Error(w, `{"error":"rejected"}`, status)
			return
		}
		fmt.Fprintf(w, lock, key, 5, "ours")
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

func TestProcessListFollowsPagesUpToLimit(t *testing.T) {
	s := newShell(t)
	admin := pagedEndpoint(t, nil)
	for flags, want := range map[string]string{"": "1234567", "--holder ours --limit 3": "134"} {
		out, _ := s.want(0, strings.Fields("ls --address "+admin+" "+flags)...)
		keys := ""
		for line := range strings.Lines(out) {
			keys += strings.Fields(line)[0]
		}
		if keys != "KEY"+want {
			t.Errorf("ls %s prints\n%swant the keys %s", flags, out, want)
		}
	}
}

func TestProcessForceReleaseHolderSkipsEndedLocksAndStopsOnError(t *testing.T) {
	s := newShell(t)
	for _, c := range []struct {
		deletes map[string]int
		code    int
		message string
	}{
		{map[string]int{"3": http.StatusNotFound, "4": http.StatusConflict}, 0, "force-released 4 locks held by ours"},
		{map[string]int{"3": http.StatusNotFound, "5": http.StatusConflict}, cli.ExitRefused, "force-released only 2 of 6 locks"},
		{map[string]int{"6": http.StatusServiceUnavailable}, cli.ExitUnavailable, "force-released only 4 of 6 locks"},
	} {
		out, stderr := s.want(c.code, "force-release", "--holder", "ours", "--yes", "--address", pagedEndpoint(t, c.deletes))
		wantParts(t, out+stderr, c.message)
	}
}
