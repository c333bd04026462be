//go:build unix

package processtest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os/exec"
	"syscall"
	"testing"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/poll"
)

func TestProcessNestedRunsInOppositeOrdersAreAPossibleDeadlock(t *testing.T) {
	o := newOperator(t)
	var runs []*exec.Cmd
	for outer, inner := range map[string]string{"a": "b", "b": "a"} {
		script := fmt.Sprintf(`echo begun; until grep -qs begun out-%s; do sleep 0.01; done; exec $caddylock run %[1]s --name inner-%[1]s -- true`, inner)
		runs = append(runs, o.startRun(outer, []string{"--name", "outer-" + outer}, script))
	}
	admin := http.Client{Transport: &http.Transport{DisableKeepAlives: true}} // An idle connection would count as a leak.
	poll.Until(t, "the node sees the circle", func() bool {
		response, err := admin.Get("http://" + o.admin + "/lock/status")
		if err != nil {
			t.Fatal(err)
		}
		defer response.Body.Close()
		var status adminapi.Status
		return json.NewDecoder(response.Body).Decode(&status) == nil && len(status.Deadlocks) > 0
	})
	status, _, _ := o.lock("status", "--address", o.admin)
	wantParts(t, status, "possible deadlock", `waits for a, held by "outer-a`, `waits for b, held by "outer-b`)
	_ = runs[0].Process.Signal(syscall.SIGTERM)
	_ = runs[0].Wait()
	o.wantExit(runs[1], 0)
}
