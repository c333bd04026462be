package compose

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

func compose(args ...string) *exec.Cmd {
	return exec.Command("docker-compose", append([]string{"--file=../../compose.yaml"}, args...)...)
}

// client runs the command caddylock in a network.
func client(network, addresses string, args []string) *exec.Cmd {
	run := []string{"run", "--rm", "--pull=never", "--network", network, "--env", "LOCK_ADDR=" + addresses, "localhost/caddylock-client:local"}
	return exec.Command("podman", append(run, args...)...)
}

func onMachine(args ...string) *exec.Cmd {
	return client("host", "127.0.0.1:7301,127.0.0.1:7302,127.0.0.1:7303", args)
}

func asService(args ...string) *exec.Cmd {
	return client("caddylock_default", "lock1,lock2,lock3", args)
}

func up(t *testing.T) {
	t.Helper()
	sandbox.Run(t, compose("up", "--detach", "--no-build", "--pull=never"))
	sandbox.Await(t, func() error {
		roles, err := sandbox.Output(onMachine("ping", "--ready"))
		if err == nil && strings.Count(roles, " standby") != 2 {
			return fmt.Errorf("want two standbys in:\n%s", roles)
		}
		return err
	})
}

func TestThreeNodesKeepALockThroughAKillAndARestart(t *testing.T) {
	sandbox.Require(t, "podman")
	for image := range strings.FieldsSeq(sandbox.Run(t, compose("config", "--images"))) {
		sandbox.Run(t, exec.Command("podman", "tag", "localhost/caddylock:local", "docker.io/library/"+image))
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(sandbox.Run(t, compose("logs", "--tail=30")))
		}
	})
	up(t)
	token := sandbox.Run(t, compose("exec", "lock2", "caddylock", "acquire", "hello", "--lease=1h"))
	wantHeld := func() {
		t.Helper()
		for _, from := range []func(...string) *exec.Cmd{onMachine, asService} {
			if state := sandbox.Run(t, from("query", "hello")); !strings.Contains(state, token) {
				t.Fatalf("got %q, want the token %s", state, token)
			}
		}
	}
	wantHeld()

	for node := 1; node <= 3; node++ {
		container := fmt.Sprintf("caddylock-lock%d-1", node)
		sandbox.Run(t, exec.Command("podman", "healthcheck", "run", container))
		sandbox.WantPage(t, fmt.Sprint("http://127.0.0.1:731", node), "<title>")
		ports := sandbox.Run(t, exec.Command("podman", "port", container))
		if strings.Count(ports, "-> 127.0.0.1:") != strings.Count(ports, "->") {
			t.Errorf("%s publishes a port beyond loopback:\n%s", container, ports)
		}
	}

	sandbox.Run(t, compose("kill", "lock1"))
	wantHeld()
	sandbox.AwaitOutput(t, "replication quorum", compose("exec", "lock2", "caddylock", "status"))
	sandbox.Run(t, compose("start", "lock1"))
	sandbox.Run(t, compose("down"))
	up(t)
	wantHeld()
}
