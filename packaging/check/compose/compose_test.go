package compose

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

// ownSecret has characters that are special to Compose or in a Caddyfile.
const ownSecret = `a-secret-with-"-and-$HOME-in-it`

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

// wantSecret checks that each node's container was created with the secret, and that its Caddyfile
// reads the secret from there.
func wantSecret(t *testing.T, secret string) {
	t.Helper()
	for _, node := range []string{"lock1", "lock2", "lock3"} {
		environment := sandbox.Run(t, compose("exec", node, "caddy", "environ"))
		if !slices.Contains(strings.Fields(environment), "LOCK_SECRET="+secret) {
			t.Errorf("%s: want LOCK_SECRET=%s in:\n%s", node, secret, environment)
		}
		config := sandbox.Run(t, compose("exec", node, "caddy", "adapt", "--config=/etc/caddy/Caddyfile"))
		if !strings.Contains(config, `"secret":["{env.LOCK_SECRET}"]`) {
			t.Errorf("%s does not take its secret from LOCK_SECRET:\n%s", node, config)
		}
	}
}

// Compose recreates the containers whose hash has changed.
func TestNewSecretChangesTheHashOfEveryNode(t *testing.T) {
	sandbox.Require(t, "podman")
	t.Setenv("LOCK_SECRET", "")
	before := sandbox.Run(t, compose("config", "--hash=*"))
	t.Setenv("LOCK_SECRET", ownSecret)
	for line := range strings.SplitSeq(sandbox.Run(t, compose("config", "--hash=*")), "\n") {
		if strings.Contains(before, line) {
			t.Errorf("got the hash %q with both secrets", line)
		}
	}
}

func TestThreeNodesKeepALockThroughAKillARestartAndANewSecret(t *testing.T) {
	sandbox.Require(t, "podman")
	t.Setenv("LOCK_SECRET", "") // This overrides packaging/.env.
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

	wantSecret(t, "only-for-trials-on-this-machine")
	t.Setenv("LOCK_SECRET", ownSecret)
	up(t)
	wantSecret(t, ownSecret)
	wantHeld()
}
