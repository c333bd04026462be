package chart

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
)

func TestProcessLockSurvivesRollingUpdate(t *testing.T) {
	forEachSetup(t, func(t *testing.T, o objects) {
		c := startCluster(t, o)
		if o.test != nil {
			c.newPod(c.bridge, o.test.Name, o.test.Spec).run(o.test.Spec.Containers[0].Command...)
		}
		first := c.servers[0]
		first.run("caddylock", "run", "hello", "--", "caddylock", "query", "hello")
		token := first.run("caddylock", "acquire", "hello", "--lease=10m")
		for _, p := range slices.Backward(c.servers) {
			if code := p.stop(); code != 0 {
				t.Errorf("%s exited with %d", p.name, code)
			}
			for _, probe := range p.probes() {
				if p.probe(probe) == nil {
					t.Errorf("%s passes although %s has stopped", probe.Exec.Command, p.name)
				}
			}
			p.start()
			c.awaitReady()
		}
		first.run("caddylock", "release", "hello", token)
	})
}

// The update continues as soon as a pod is ready, and each pod returns with an empty volume.
func TestProcessQuorumSurvivesUpdateWithoutPauses(t *testing.T) {
	c := startCluster(t, render(t, "--set=replication=quorum"))
	token := c.servers[0].run("caddylock", "acquire", "hello", "--lease=10m")
	for i, old := range slices.Backward(c.servers) {
		old.kill()
		p := c.newPod(old.host, old.name, old.spec)
		c.servers[i] = p
		p.start()
		for p.probe(p.container().ReadinessProbe) != nil {
			must(t, c.ctx.Err())
		}
	}
	c.servers[0].run("caddylock", "release", "hello", token)
}

func TestProcessDeletedPodWaitsForFailedVoter(t *testing.T) {
	c := startCluster(t, render(t, "--set=replication=quorum"))
	failed, deleted := c.servers[1], c.servers[2]
	failed.kill()
	hook := deleted.container().Lifecycle.PreStop.Exec.Command
	c.await(func() error {
		_, err := deleted.output(deleted.command(append(slices.Clone(hook), "--wait=1ms")...))
		if !strings.Contains(fmt.Sprint(err), "would lose its majority") {
			return fmt.Errorf("the hook ended with %v, want it to wait for %s", err, failed.name)
		}
		return nil
	})
	failed.start()
	deleted.stop()
	failed.run("caddylock", "acquire", "hello")
}

// Each pod must get ready although the cluster switches only after the last one.
func TestProcessRollingUpdateSwitchesModes(t *testing.T) {
	c := startCluster(t, render(t))
	token := c.servers[0].run("caddylock", "acquire", "hello", "--lease=10m")
	for _, mode := range []string{"quorum", "sync"} {
		c.objects = render(t, "--set=replication="+mode)
		for _, p := range slices.Backward(c.servers) {
			p.container().Lifecycle = nil // The last pod's hook would only time out.
			p.stop()
			for _, m := range p.container().VolumeMounts {
				p.mount(m)
			}
			p.start()
			c.awaitReady()
		}
		c.servers[0].run("caddylock", "keep", "hello", token, "--lease=10m")
	}
}

func TestProcessServesMetricsAndAppliesRules(t *testing.T) {
	c := startCluster(t, render(t, full))
	endpoint := c.monitor.Spec.PodMetricsEndpoints[0]
	for i := range c.servers {
		url := fmt.Sprintf("http://%s:%d%s", address(i), c.port(*endpoint.Port), endpoint.Path)
		if body := c.bridge.get(url); !strings.Contains(body, "\ncaddy_lock_role{") {
			t.Errorf("%s has no lock metrics:\n%s", url, body)
		}
	}
	p := c.servers[0]
	p.run("caddylock", "acquire", "jobs/a")
	if _, err := p.output(p.command("caddylock", "acquire", "other")); !strings.Contains(fmt.Sprint(err), "exit status 77") {
		t.Errorf("acquiring a key outside the rules: got %v, want a denial", err)
	}
	if _, err := p.output(p.command("caddylock", "ping", "--cert=", "--key=")); !strings.Contains(fmt.Sprint(err), "exit status 69") {
		t.Errorf("connecting without a certificate: got %v, want a rejection", err)
	}
}

// The journal must be writable for the image's user, on a read-only root.
func TestProcessKilledServerKeepsLocks(t *testing.T) {
	c := startCluster(t, render(t, "--set=replicas=1"))
	p := c.servers[0]
	token := p.run("caddylock", "acquire", "hello", "--lease=10m")
	p.kill()
	p.start()
	c.awaitReady()
	p.run("caddylock", "release", "hello", token)
}

func TestProcessScalesWithoutRestarts(t *testing.T) {
	c := startCluster(t, render(t, "--set=replicas=1"))
	first := c.servers[0]
	token := first.run("caddylock", "acquire", "hello", "--lease=10m")
	for _, replicas := range []string{"2", "4", "1"} {
		c.scale(render(t, "--set=replicas="+replicas))
		for _, p := range c.servers {
			p.run("caddylock", "keep", "hello", token, "--lease=10m")
		}
	}
	c.await(func() error {
		if status := first.run("caddylock", "status"); strings.Contains(status, "unreachable") {
			return errors.New(status)
		}
		return nil
	})
	first.run("caddylock", "release", "hello", token)
}

func TestProcessQuorumShrinksInOneUpgrade(t *testing.T) {
	c := startCluster(t, render(t, "--set=replication=quorum,replicas=5"))
	first := c.servers[0]
	token := first.run("caddylock", "acquire", "hello", "--lease=10m")
	c.scale(render(t, "--set=replication=quorum,replicas=3"))
	c.await(func() error {
		if status := first.run("caddylock", "status"); !strings.Contains(status, "3 of 3 voters") {
			return errors.New(status)
		}
		return nil
	})
	c.servers[2].stop()
	first.run("caddylock", "release", "hello", token)
}

func TestProcessChartRestoresLocksOfPlainManifest(t *testing.T) {
	c := startCluster(t, parse(t, read(t, plainFile)))
	token := c.servers[0].run("caddylock", "acquire", "hello", "--lease=10m")
	c.objects = render(t, "--set=secret.existingSecret=caddylock,tls.enabled=true,tls.existingSecret=own-tls")
	for i, old := range c.servers {
		old.container().Lifecycle = nil // The last pod's hook would only time out.
		old.stop()
		c.servers[i] = c.newPod(old.host, old.name, c.nodes.Spec.Template.Spec)
		must(t, os.Remove(c.servers[i].root+"/data"))
		must(t, os.Rename(old.root+"/data", c.servers[i].root+"/data"))
	}
	for _, p := range c.servers {
		p.start()
	}
	c.awaitReady()
	// The pod with the saved locks may join after another has become active.
	p := c.servers[0]
	c.await(func() error {
		_, err := p.output(p.command("caddylock", "query", "hello"))
		return err
	})
	p.run("caddylock", "release", "hello", token)
}

func TestProcessOnlyStartupNeedsDNS(t *testing.T) {
	p := startCluster(t, render(t, minimal)).servers[0]
	p.write("/etc/hosts", "")
	if p.probe(p.container().StartupProbe) == nil {
		t.Error("the startup probe passes although the pod's name does not resolve")
	}
	must(t, p.probe(p.container().LivenessProbe))
	must(t, p.probe(p.container().ReadinessProbe))
}

func TestProcessCronJobRunsAsPID1(t *testing.T) {
	c := startCluster(t, render(t))
	job := c.newJob(parse(t, read(t, cronJob)).job.Spec.JobTemplate.Spec.Template.Spec)
	if out := job.run(slices.Concat(job.container().Command, job.container().Args)...); !strings.HasPrefix(out, "holding reports with token ") {
		t.Errorf("the job printed %q", out)
	}

	// Deleting the pod must end the job and release the lock.
	job.container().Args = []string{"sh", "-c", `: >/tools/child-of-$PPID; exec sleep 600`}
	job.start()
	c.await(func() error {
		_, err := os.Stat(job.root + "/tools/child-of-1")
		return err
	})
	if code := job.stop(); code != 143 {
		t.Errorf("got the exit code %d, want 143 for SIGTERM", code)
	}
	c.servers[0].run("caddylock", "acquire", "reports", "--try")
}

func TestProcessCronJobOfManualRunsOnce(t *testing.T) {
	c := startCluster(t, render(t, "--set=replicas=1"))
	spec := parse(t, read(t, cronJob)).job.Spec.JobTemplate.Spec.Template.Spec
	_, block, _ := strings.Cut(read(t, "../../../docs/use/schedules.md"), "```yaml\n")
	block, _, _ = strings.Cut(block, "```")
	decode(t, block, &spec.Containers[0])
	for i := range 3 {
		job := c.newJob(spec)
		out := job.run(slices.Concat(job.container().Command, job.container().Args)...)
		if ran := strings.Contains(out, "holding reports"); ran != (i == 0) {
			t.Errorf("start %d printed %q, want only the first to run", i, out)
		}
	}
}

// newJob returns a pod of the CronJob whose init container has run.
func (c *cluster) newJob(spec core.PodSpec) *pod {
	job := c.newPod(c.bridge, "report", spec)
	for _, program := range []string{"cp", "sh", "sleep"} {
		job.install(program)
	}
	job.run(spec.InitContainers[0].Command...)
	must(c.t, os.Remove(job.root+"/usr/bin/caddylock")) // The job's own image lacks it.
	return job
}
