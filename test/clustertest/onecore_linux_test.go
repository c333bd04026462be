package clustertest

import (
	"fmt"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

// startOnOneCore starts the process on one core, with procs in the variable GOMAXPROCS.
func (n *Node) startOnOneCore(procs string) {
	taskset, err := exec.LookPath("taskset")
	if err != nil {
		n.tb.Skip("taskset is not installed")
	}
	var cores unix.CPUSet
	if err := unix.SchedGetaffinity(0, &cores); err != nil {
		n.tb.Fatal(err)
	}
	core := 0
	for !cores.IsSet(core) {
		core++
	}

	n.server = n.Launch(n.Path("Caddyfile"), func(cmd *exec.Cmd) {
		cmd.Args = append([]string{taskset, "-c", strconv.Itoa(core)}, cmd.Args...)
		cmd.Path = taskset
		cmd.Env = append(cmd.Env, "GOMAXPROCS="+procs)
	})
	n.awaitStarted()
}

func TestProcessOnOneCoreRaisesGOMAXPROCSOnlyForAnEventLoop(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for _, c := range []struct {
		name, variable, option string
		hasNode                bool
		wantLoops              int
	}{
		{name: "a node", hasNode: true, wantLoops: 1},
		{name: "the variable is set", hasNode: true, variable: "1"},
		{name: "event_loop off", hasNode: true, option: "event_loop off"},
		{name: "no node"},
	} {
		t.Run(c.name, func(t *testing.T) {
			n := newSite(t, fmt.Sprintf("lock k {\nservers %s\n}\nrespond ok", ports.Free(t)))
			if c.hasNode {
				n.Write(globalOptions(n, fmt.Sprintf("lock {\n%s\n}\nlayer4 {\n%s {\nroute {\nlock\n}\n}\n}", c.option, n.Addr)))
			}
			n.startOnOneCore(c.variable)
			n.Reload()

			want := []string{fmt.Sprintf("go_sched_gomaxprocs_threads %d\n", 1+c.wantLoops)}
			if c.hasNode {
				caller := nodetest.Dial(t, n.Addr)
				caller.Release(caller.Acquire("600", "k"), "k")
				want = append(want, fmt.Sprintf("caddy_lock_event_loops %d\n", c.wantLoops))
			}
			metrics, err := n.AdminRequest(Timeout, http.MethodGet, "/metrics", "")
			if err != nil {
				t.Fatal(err)
			}
			for _, sample := range want {
				if !strings.Contains(metrics, sample) {
					t.Errorf("the metrics lack %q", sample)
				}
			}
			if got := strings.Count(n.Log(), "gomaxprocs-raised"); got != c.wantLoops {
				t.Errorf("the log reports %d raises, want %d", got, c.wantLoops)
			}
		})
	}
}
