package kubernetes

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

const (
	serverImage = "localhost/caddylock:local"
	clientImage = "localhost/caddylock-client:local"

	// oneMachine fits the servers of all tests on the sandbox's only machine.
	oneMachine = "--set=image.repository=localhost/caddylock,image.digest=,image.pullPolicy=Never," +
		"antiAffinity.required=false,resources.requests.cpu=10m,resources.requests.memory=64Mi"
	withTLS = "--set=tls.enabled=true,tls.existingSecret=own-tls"
)

var timeout = "--timeout=" + sandbox.Patience.String()

// namespace is the part of the cluster that belongs to one test.
type namespace struct {
	t    *testing.T
	name string
	// dir has the files of the namespace's certificates.
	dir string
}

func newNamespace(t *testing.T) *namespace {
	sandbox.Require(t, "kubernetes")
	t.Parallel()
	n := &namespace{t: t, name: "test-" + strings.ToLower(rand.Text()[:6]), dir: t.TempDir()}
	n.run("create", "namespace", n.name)
	n.run("label", "namespace", n.name, "pod-security.kubernetes.io/enforce=restricted")
	t.Cleanup(func() {
		if t.Failed() {
			n.describe()
		}
		n.run("delete", "namespace", n.name, "--wait=false")
	})
	return n
}

func (n *namespace) describe() {
	for _, args := range []string{"get pods,events", "logs statefulset/caddylock --all-pods --tail=50"} {
		out, _ := n.kubectl(strings.Fields(args)...).CombinedOutput()
		n.t.Logf("kubectl %s:\n%s", args, out)
	}
}

func (n *namespace) kubectl(args ...string) *exec.Cmd {
	return exec.Command("kubectl", append([]string{"--namespace", n.name}, args...)...)
}

// run runs a kubectl command that must succeed.
func (n *namespace) run(args ...string) string {
	n.t.Helper()
	return sandbox.Run(n.t, n.kubectl(args...))
}

// pipe runs a kubectl command, such as apply, on a manifest.
func (n *namespace) pipe(manifest string, args ...string) {
	n.t.Helper()
	cmd := n.kubectl(append(args, "--filename=-")...)
	cmd.Stdin = strings.NewReader(manifest)
	sandbox.Run(n.t, cmd)
}

func (n *namespace) get(object, path string) string {
	n.t.Helper()
	return n.run("get", object, "--output=jsonpath={"+path+"}")
}

func server(number int) string { return fmt.Sprint("pod/caddylock-", number) }

// inServer returns a command that runs in a server's container.
func (n *namespace) inServer(number int, command string) *exec.Cmd {
	return n.kubectl(append([]string{"exec", server(number), "--"}, strings.Fields(command)...)...)
}

// wantFailure checks that a command fails and prints the text.
func (n *namespace) wantFailure(text string, cmd *exec.Cmd) {
	n.t.Helper()
	_, err := sandbox.Output(cmd)
	if !strings.Contains(fmt.Sprint(err), text) {
		n.t.Errorf("got %v, want a failure with %q", err, text)
	}
}

func (n *namespace) helmUpgrade(flags ...string) *exec.Cmd {
	upgrade := []string{"upgrade", "--install", "caddylock", "../../helm/caddylock", "--namespace", n.name, oneMachine}
	return exec.Command("helm", slices.Concat(upgrade, flags)...)
}

// install installs or upgrades the chart, and waits for the rollout.
func (n *namespace) install(flags ...string) {
	n.t.Helper()
	sandbox.Run(n.t, n.helmUpgrade(flags...))
	n.awaitRollout()
}

func (n *namespace) awaitRollout() {
	n.t.Helper()
	n.run("rollout", "status", "statefulset/caddylock", timeout)
}

// printedAddresses returns the value of LOCK_ADDR in the notes of the installed chart.
func (n *namespace) printedAddresses() string {
	n.t.Helper()
	notes := sandbox.Run(n.t, exec.Command("helm", "get", "notes", "caddylock", "--namespace", n.name))
	_, rest, found := strings.Cut(notes, "LOCK_ADDR=")
	if !found {
		n.t.Fatalf("the notes set no LOCK_ADDR:\n%s", notes)
	}
	return strings.Fields(rest)[0]
}

func (n *namespace) helmTest() {
	n.t.Helper()
	// The cluster's DNS may still have the address of a replaced pod, or none for a new one.
	sandbox.AwaitOutput(n.t, "active", n.inServer(0, "caddylock ping --ready --addr="+n.printedAddresses()))
	sandbox.Run(n.t, exec.Command("helm", "test", "caddylock", "--namespace", n.name, "--logs", timeout))
}

// hold acquires a lock, and returns a function that checks that its token still holds it.
func (n *namespace) hold() (wantHeld func()) {
	n.t.Helper()
	token := sandbox.Run(n.t, n.inServer(0, "caddylock acquire hello --lease=1h --unavailable-after=2m"))
	return func() {
		n.t.Helper()
		state := sandbox.Run(n.t, n.inServer(0, "caddylock query hello --unavailable-after=2m"))
		if !strings.Contains(state, "token="+token) {
			n.t.Fatalf("got %q, want the token %s", state, token)
		}
	}
}

// container identifies a server's container, and changes with every restart.
func (n *namespace) container(number int) string {
	n.t.Helper()
	return strings.TrimPrefix(n.get(server(number), ".status.containerStatuses[0].containerID"), "containerd://")
}

// createSecret creates a Secret with a random value for each key.
func (n *namespace) createSecret(name string, keys ...string) {
	args := []string{"create", "secret", "generic", name}
	for _, key := range keys {
		args = append(args, "--from-literal="+key+"="+rand.Text())
	}
	n.run(args...)
}

func (n *namespace) path(file string) string { return filepath.Join(n.dir, file) }

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	sandbox.Must(t, err)
	return string(text)
}
