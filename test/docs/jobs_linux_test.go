package docs

import (
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
)

// borrow puts a program of this machine on the reader's PATH under a name, or skips the test.
func (r *reader) borrow(program, name string) {
	r.t.Helper()
	path, err := exec.LookPath(program)
	if err != nil {
		r.t.Skipf("needs %s: %v", program, err)
	}
	must(r.t, os.Symlink(path, filepath.Join(r.home, name)))
}

// quotedServiceRecipe matches a command that a message or the help gives for a service.
var quotedServiceRecipe = regexp.MustCompile(`"((?:exec )?setsid [^"]*\./app[^"]*)"`)

// serviceRecipes returns the usual recipe of a text, and the one for BusyBox.
func serviceRecipes(t *testing.T, text string) []string {
	t.Helper()
	found := quotedServiceRecipe.FindAllStringSubmatch(text, -1)
	if len(found) != 2 {
		t.Fatalf("got %q, want two recipes for a service", text)
	}
	return []string{found[0][1], found[1][1]}
}

// deployService runs a script that starts ./app after a cd. It returns the output of the run, its exit
// code, and whether the service has outlived it.
func (r *reader) deployService(shell, flags, start string) string {
	r.t.Helper()
	r.install("app", "#!/bin/sh\necho $$ >pid; exec tail -f /dev/null")
	r.save("deploy.sh", "cd . && "+start+"\necho $! >last\nuntil [ -s pid ]; do sleep 0.05; done\n")
	return r.run(fmt.Sprintf(`rm -f pid
		caddylock run prod %s -- %s deploy.sh && echo 0 || echo $?
		kill $(cat pid) 2>/dev/null && echo running || echo ended`, flags, shell))
}

func TestEveryRecipeForAServiceOutlivesItsDeploy(t *testing.T) {
	t.Parallel()
	for shell, program := range map[string]string{"bash": "bash", "dash": "dash", "ash": "busybox"} {
		t.Run(shell, func(t *testing.T) {
			t.Parallel()
			r := newReader(t)
			r.borrow(program, shell)
			r.borrow("perl", "perl")
			r.startServer()
			wantAlive := func(start string) {
				t.Helper()
				if got := r.deployService(shell, "--grace 20s", start); got != "0\nrunning\n" {
					t.Errorf("after %q: got %q, want a silent success and a running service", start, got)
				}
				if strings.HasSuffix(start, "&") {
					r.run("cmp pid last") // $! is the service.
				}
			}

			message := r.deployService(shell, "--grace 10ms", "nohup ./app >app.log 2>&1 &")
			if !strings.HasSuffix(message, "\n70\nended\n") {
				t.Errorf("after nohup: got %q, want a failure and no service", message)
			}
			sources := [][]string{
				serviceRecipes(t, message),
				serviceRecipes(t, r.run("caddylock help jobs")),
				{r.block(deploysPage, "setsid"), r.span(deploysPage, "exec setsid")},
			}
			for _, recipes := range sources {
				wantAlive(recipes[0])
				wantAlive(recipes[1])
			}
			wantAlive(r.span(deploysPage, "exec perl"))

			if program == "busybox" {
				r.borrow(program, "setsid") // This one has no -f.
				for _, recipes := range sources {
					wantAlive(recipes[1])
				}
			}
		})
	}
}

// allServiceRecipes returns the recipes of the manual, the help and the message about leftovers.
func (r *reader) allServiceRecipes() []string {
	r.t.Helper()
	inRunHelp := regexp.MustCompile("setsid .*").FindString(r.run("caddylock run --help"))
	if inRunHelp == "" {
		r.t.Fatal("the help of run has no recipe for a service")
	}
	all := slices.Concat(
		serviceRecipes(r.t, r.deployService("sh", "--grace 10ms", "nohup ./app >app.log 2>&1 &")),
		serviceRecipes(r.t, r.run("caddylock help jobs")),
		[]string{inRunHelp, r.span(deploysPage, "exec setsid"), r.span(deploysPage, "exec perl")},
		[]string{strings.TrimSpace(r.block(deploysPage, "setsid")), strings.TrimSpace(r.block(deploysPage, "RUNNER_TRACKING_ID"))},
	)
	slices.Sort(all)
	return slices.Compact(all)
}

func TestServiceLeavesTheJobsInputAloneAndOutlivesAKilledRun(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.borrow("perl", "perl")
	r.startServer()
	recipes := r.allServiceRecipes()
	r.install("app", "#!/bin/sh\ncat; echo $$ >>pids; : >\"started-$host\"; while [ -e hosts -a ! -e finish ]; do sleep 0.05; done; : >\"finished-$host\"")
	r.save("hosts", "a\nb\nc\n")

	for i, recipe := range recipes {
		r.save("deploy.sh", `while read -r host; do
			export host
			`+recipe+`
			until [ -e "started-$host" ]; do sleep 0.05; done
		done <hosts
		echo deployed; read never`)
		run := r.start(fmt.Sprintf("rm -f started-* finish*; exec caddylock run prod%d -- sh deploy.sh", i))
		run.await("deployed$")
		if got := r.run("echo started-*"); got != "started-a started-b started-c\n" {
			t.Fatalf("with %q: got %q, want a service for each host", recipe, got)
		}

		// The guard is among these, so its sweep is over when they have ended.
		services := strings.Fields(r.run("cat pids; rm pids"))
		work := slices.DeleteFunc(children(run.shell.Process.Pid), func(pid int) bool { return slices.Contains(services, strconv.Itoa(pid)) })
		must(t, run.shell.Process.Kill())
		awaitEnd(t, work)
		r.save("finish", "")
		r.repeat("test -e finished-a -a -e finished-b -a -e finished-c")
	}
}

// At the end of a job, GitHub's runner kills the processes whose environment has the job's ID. See
// FinalizeJob in src/Runner.Worker/JobExtension.cs of actions/runner.
func TestServiceOnGitHubLacksTheJobsTrackingID(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.startServer()
	r.env = append(r.env, "RUNNER_TRACKING_ID=github_7")
	r.install("app", "#!/bin/sh\necho \"ID <$RUNNER_TRACKING_ID>\"")
	for part, want := range map[string]string{"setsid": "ID <github_7>", "RUNNER_TRACKING_ID": "ID <>"} {
		r.save("deploy.sh", r.block(deploysPage, part))
		r.run("caddylock run prod -- sh deploy.sh")
		r.repeat("grep '" + want + "' app.log")
	}
}

// Without exec, bash keeps a subshell as the parent of a service. It looks like one that has more to do.
func TestSubshellThatWaitsForAnotherSessionDoesNotOutliveTheLock(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.borrow("bash", "bash")
	r.startServer()
	for _, start := range []string{"setsid ./app >app.log 2>&1 &", "setsid ./app >app.log 2>&1 && ./publish &"} {
		if got := r.deployService("bash", "--grace 100ms", start); !strings.HasSuffix(got, "\n70\nended\n") {
			t.Errorf("after %q: got %q, want a failure and no process", start, got)
		}
	}
}

func TestRemedyForDetachedWorkersHoldsTheKeyOfAMonitoredJob(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.startServer()
	r.install("worker", "#!/bin/sh\n: >begun; until [ -e finish ]; do sleep 0.05; done; rm begun finish")
	r.save("launch", "setsid -f worker; until [ -e begun ]; do sleep 0.05; done; exit 1")
	warning := r.run("caddylock run train -- sh launch || : >finish; while [ -e finish ]; do sleep 0.05; done")

	quoted := regexp.MustCompile(`"(run\s+--any\s+KEY)"`)
	remedy := r.span(earlierReleasesPage, "run --any")
	for _, text := range []string{warning, r.run("caddylock help jobs")} {
		if found := quoted.FindStringSubmatch(text); found == nil || strings.Join(strings.Fields(found[1]), " ") != remedy {
			t.Errorf("got %q, want the advice %q", text, remedy)
		}
	}

	run := r.start("caddylock " + strings.Replace(remedy, "KEY", "train", 1) + " --monitor 26h --grace 10ms -- sh launch || echo $?")
	run.await("the lock stays held")
	r.awaitKey("train", 1, 0)
	r.save("finish", "")
	run.await("^1$")
	r.expect("caddylock status --check-jobs train || true", "train +failing")
}

func TestTroubleshootingFindsTheHolderAmongJobsOfOneName(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	r.borrow("ps", "ps")
	r.startServer()
	const job = " --quiet -- sh -c 'echo begun; read never'"
	other := r.start("exec caddylock run other" + job)
	other.await("^begun$")
	search := r.block("docs/operate/troubleshooting.md", "LOCK_TOKEN")

	for key, keys := range map[string]string{"only": "only", "second": "first --and second"} {
		holder := r.start("exec caddylock run " + keys + job)
		holder.await("^begun$")
		waiter := r.start("exec caddylock run " + key + job)
		r.awaitKey(key, 1, 1)

		token := fencingToken.FindString(r.run("caddylock query " + key))
		listed := r.run(fencingToken.ReplaceAllString(search, token))
		for run, want := range map[*process]bool{holder: true, waiter: false, other: false} {
			// The server of another test can grant the same token, so the list may have strangers too.
			asParent := regexp.MustCompile(fmt.Sprintf(`(?m)^\S+ +\d+ +%d `, run.shell.Process.Pid))
			if asParent.MatchString(listed) != want {
				t.Fatalf("got %q, want only the run %d as a parent", listed, holder.shell.Process.Pid)
			}
		}
		must(t, holder.shell.Process.Signal(syscall.SIGTERM))
		waiter.await("^begun$")
	}
}

// bootFlag returns the flag that the manual names for a job at boot.
func (r *reader) bootFlag() string { return r.span("docs/use/command-line.md", "--wait 2") }

func TestJobAtBootWaitsForAServerThatStartsLate(t *testing.T) {
	t.Parallel()
	r := newReader(t)
	job := r.start("caddylock run job " + r.bootFlag() + " -- echo ran")
	r.expect("caddylock run plain -- true || echo $?", "^69$")
	r.startServer()
	job.await("^ran$")
}

// The standby first names its wait for the active node. That node then names a later end, for its doubt.
func TestJobAtBootWaitsForAPairWhoseStandbyReturnsFirstFromAPowerCut(t *testing.T) {
	effort.SkipUnlessFull(t, "waits for a minute")
	t.Parallel()
	first, second, secret := ports.Free(t), ports.Free(t), rand.Text()+rand.Text()
	onFirst, onSecond := newReadmeMachine(t, first, first, second, secret), newReadmeMachine(t, second, first, second, secret)
	startNode := onFirst.block("README.md", "./caddy run")
	export, ping, _ := strings.Cut(onFirst.block("README.md", "export "), "\n")
	export += "\n"

	const rebooted = `cat /proc/sys/kernel/random/uuid >boot_id
		exec unshare --map-root-user --mount sh -ec 'mount --bind boot_id /proc/sys/kernel/random/boot_id; %s'`
	if probe := onFirst.start(fmt.Sprintf(rebooted, "true")); probe.wait() != nil {
		t.Skipf("cannot change the boot ID in a mount namespace: %s", probe.printed())
	}

	active := onFirst.start(startNode)
	active.await("became-active")
	standby := onSecond.start(startNode)
	onSecond.repeat(export + ping)
	onFirst.run(export + "caddylock run earlier --lease 1m -- true")
	for _, node := range []*process{standby, active} {
		must(t, syscall.Kill(-node.shell.Process.Pid, syscall.SIGKILL))
		_ = node.wait()
	}

	onSecond.start(fmt.Sprintf(rebooted, startNode)).await("awaiting-peers")
	job := onSecond.start(export + "caddylock run job " + onSecond.bootFlag() + " -- echo ran")
	plain := onSecond.start(export + "caddylock run plain -- true || echo $?")
	time.Sleep(10 * time.Second) // The other machine boots slowly.
	onFirst.start(fmt.Sprintf(rebooted, startNode))

	if got := plain.succeed(); !strings.HasSuffix(got, "\n69\n") {
		t.Errorf("without the flag: got %q, want exit code 69", got)
	}
	if got := job.succeed(); !strings.HasSuffix(got, "ran\n") {
		t.Errorf("got %q, want the job to run", got)
	}
}
