//go:build unix

package processtest

import (
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/nodetest"
)

func TestProcessFailedRunsOutlastRoutineOnesAndARestart(t *testing.T) {
	o := newOperator(t)
	o.want(3, "run", "exits", "--at-least", "1m", "--", "sh", "-c", "exit 3")
	o.want(124, "run", "hangs", "--at-least", "10ms", "--at-most", "50ms", "--", "sleep", "60")
	o.want(127, "run", "broken", "--", o.writeExecutable("job", "#!/no/such/interpreter\n"))
	o.want(0, "run", "works", "--at-least", "1m", "--", "true")
	o.want(9, "run", "unheard", "--addr", o.serveWithoutAbilities(), "--at-least", "1m", "--", "sh", "-c", "exit 9")

	caller := nodetest.Dial(t, o.addr)
	for range 150 {
		caller.Call("R+final+outcome=ok " + caller.Acquire("60", "routine") + " routine")
	}
	caller.HangUp()

	o.server.Stop()
	o.serve()
	out := o.expectAdmin(0, "history", "failed", "exit code 3", "exit code 124", "exit code 127", "succeeded", "unheard", "149 since", "repeats are folded")
	if strings.Contains(out, "exit code 9") {
		t.Errorf("a server without abilities got an outcome:\n%s", out)
	}
	if out := o.expectAdmin(0, "history --limit 120", "there are older records"); strings.Count(out, "routine") != 120 {
		t.Errorf("with a limit: got\n%swant 120 records", out)
	}
}
