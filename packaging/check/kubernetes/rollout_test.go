package kubernetes

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

const quorum = "--set=replication=quorum"

// In a switch of modes, each pod must get ready although the cluster switches only after the last.
func TestChartRollsUnderLoad(t *testing.T) {
	n := newNamespace(t)
	n.install()
	n.helmTest()
	wantHeld := n.hold()
	n.underLoad(n.printedAddresses(), func() {
		for _, upgrade := range []struct{ change, mode string }{
			{"--set=config.lock=max_lease 2h", "async"},
			{quorum, "quorum"},
			{"--set=replication=sync", "sync"},
		} {
			before := n.container(0)
			n.install(upgrade.change)
			if n.container(0) == before {
				t.Fatalf("%s did not replace the first pod", upgrade.change)
			}
			sandbox.AwaitOutput(t, `"replication":"`+upgrade.mode+`"`, n.inServer(0, "caddylock status --json"))
			wantHeld()
		}
	})
}

func TestPlainManifestUpgradesUnderLoadAndMovesToTheChart(t *testing.T) {
	n := newNamespace(t)
	local := strings.NewReplacer("registry.example.com/caddylock:1", serverImage, "cpu: 500m", "cpu: 10m")
	manifest := local.Replace(read(t, "../../kubernetes.yaml"))
	n.createSecret("caddylock", "secret")
	// With another checksum, the upgrade replaces the pods even if the manifest has not changed.
	earlier := strings.Replace(read(t, "testdata/last-release.yaml"), `checksum/config: "`, `checksum/config: "0`, 1)
	n.pipe(local.Replace(earlier), "apply")
	n.awaitRollout()
	sandbox.AwaitOutput(t, "standby", n.inServer(1, "caddylock ping --ready"))
	sandbox.AwaitOutput(t, "standby", n.inServer(2, "caddylock ping --ready"))
	wantHeld := n.hold()
	n.underLoad("caddylock:7301", func() {
		n.pipe(manifest, "apply")
		n.awaitRollout()
	})
	wantHeld()

	n.pipe(manifest, "delete", "--cascade=foreground")
	n.createCA()
	n.issueCertificate("first")
	n.install("--set=secret.existingSecret=caddylock", withTLS)
	// The pod with the saved locks may join after another has become active.
	sandbox.AwaitOutput(t, "held", n.inServer(0, "caddylock query hello"))
	wantHeld()
}

// The journal must be writable for the image's user, on a read-only root.
func TestKilledServerKeepsLocks(t *testing.T) {
	n := newNamespace(t)
	n.install("--values=../chart/testdata/minimal.yaml")
	wantHeld := n.hold()
	sandbox.Run(t, exec.Command("ctr", "--namespace=k8s.io", "tasks", "kill", "--signal=SIGKILL", n.container(0)))
	n.run("wait", server(0), "--for=jsonpath={.status.containerStatuses[0].restartCount}=1", timeout)
	n.run("wait", server(0), "--for=condition=Ready", timeout)
	wantHeld()
}

func TestOnlyTheStartupProbeNeedsDNS(t *testing.T) {
	n := newNamespace(t)
	n.install("--set=replicas=1")
	probe := func(kind string) *exec.Cmd {
		return n.inServer(0, n.get(server(0), ".spec.containers[0]."+kind+"Probe.exec.command[*]"))
	}
	n.run("delete", "service/caddylock-nodes")
	sandbox.Await(t, func() error {
		_, err := sandbox.Output(probe("startup"))
		if !strings.Contains(fmt.Sprint(err), "exit status 69") {
			return fmt.Errorf("the startup probe ended with %v, want it to find no server", err)
		}
		return nil
	})
	sandbox.Run(t, probe("liveness"))
	sandbox.Run(t, probe("readiness"))
}

func TestChartScalesWithoutRestarts(t *testing.T) {
	n := newNamespace(t)
	n.install("--set=replicas=1")
	wantHeld, first := n.hold(), n.container(0)
	for _, replicas := range []string{"2", "4", "1"} {
		n.install("--set=replicas=" + replicas)
		wantHeld()
	}
	sandbox.Await(t, func() error {
		// The manual's step, because the list may have arrived while the other pods still ran.
		if _, err := sandbox.Output(n.inServer(0, "caddy reload --config /etc/caddy/Caddyfile --adapter caddyfile")); err != nil {
			return err
		}
		status, err := sandbox.Output(n.inServer(0, "caddylock status"))
		if strings.Contains(status, "caddylock-1") {
			return fmt.Errorf("a removed pod is still a peer:\n%s", status)
		}
		return err
	})
	wantHeld()
	if n.container(0) != first {
		t.Error("the first server has restarted")
	}
}

func TestQuorumShrinksInOneUpgrade(t *testing.T) {
	n := newNamespace(t)
	n.install(quorum, "--set=replicas=5")
	wantHeld := n.hold()
	n.install(quorum)
	sandbox.AwaitOutput(t, "3 of 3 voters", n.inServer(0, "caddylock status"))
	n.run("delete", server(2))
	wantHeld()
}

// The next pod goes as soon as the last one is ready.
func TestQuorumSurvivesTheLossOfEachVolume(t *testing.T) {
	n := newNamespace(t)
	n.install(quorum)
	wantHeld := n.hold()
	for number := 2; number >= 0; number-- {
		n.run("delete", fmt.Sprint("pvc/data-caddylock-", number), server(number), timeout)
		n.run("wait", server(number), "--for=create", timeout)
		n.run("wait", server(number), "--for=condition=Ready", timeout)
	}
	wantHeld()
}

func TestFailedVoterHoldsUpStopsAndUpgrades(t *testing.T) {
	n := newNamespace(t)
	n.install(quorum)
	wantHeld := n.hold()
	n.run("set", "image", server(1), "caddylock=localhost/missing")
	n.run("wait", server(1), "--for=condition=Ready=false", timeout)
	n.wantFailure("caddylock-1 is not ready", n.helmUpgrade(quorum))

	hook := n.get(server(2), ".spec.containers[0].lifecycle.preStop.exec.command[*]")
	sandbox.Await(t, func() error {
		_, err := sandbox.Output(n.inServer(2, hook+" --wait=1ms"))
		if !strings.Contains(fmt.Sprint(err), "would lose its majority") {
			return fmt.Errorf("the hook ended with %v, want it to wait for the failed voter", err)
		}
		return nil
	})
	n.run("delete", server(1), server(2))
	wantHeld()
}
