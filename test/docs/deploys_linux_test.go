package docs

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/caddylock/caddylock/test/effort"
)

const (
	deploysPage = "docs/use/deploys.md"
	// teamSecret expands to the access token that the user has stored with the CI service.
	teamSecret = "$(sed -n s/^LOCK_ACCESS_TOKEN=//p client.env)" // #nosec G101 -- a command
	// teamCA does the same for the CA.
	teamCA = "$(sed -n s/^LOCK_TLS_CA_DATA=//p client.env)"
	// deployTool works until the test enters a line. The input closes when the step's shell exits, and that
	// must not end the tool.
	deployTool = "echo $$ >deploy.pid; echo deploying; read line <&3 || sleep 300"

	holdProd    = "caddylock acquire billing/prod --envfile client.env --lease 10m --wait 20s >held"
	releaseProd = "caddylock release billing/prod --envfile client.env - <held"
)

// A project is a repository with the settings of one CI service.
type project struct {
	*reader
	runner  runner
	exports string
}

func newProject(t *testing.T, on runner) *project {
	t.Helper()
	if on.shell == gitLabPackaged.shell && os.Geteuid() != 0 {
		t.Skip("only root can use su without a password")
	}
	if on.needsSetpriv && exec.Command("setpriv", "--pdeathsig", "TERM", "true").Run() != nil {
		t.Skip("needs the setpriv of util-linux")
	}
	p := &project{reader: newTeamMember(t), runner: on}
	p.install("migrate.sh", "#!/bin/sh\n: >migrated")
	p.install("deploy.sh", "#!/bin/sh\n"+deployTool)
	p.exports = p.recipe("runs-on").exports
	if on.shell != gitHub.shell {
		p.exports = p.recipe("variables:").exports + "export CI_PIPELINE_URL=https://git.example.com/pipelines/3 CI_JOB_URL=https://git.example.com/jobs/7 LOCK_ACCESS_TOKEN=" + teamSecret
		p.exports += " LOCK_TLS_CA_DATA=" + teamCA
	}
	return p
}

// recipe returns the first pipeline of the page that contains part.
func (p *project) recipe(part string) (found pipeline) {
	p.t.Helper()
	text := p.block(deploysPage, part)
	if !p.runner.needsSetpriv {
		text = strings.ReplaceAll(text, p.span(deploysPage, "setpriv --"), "")
	}
	var file yaml.Node
	must(p.t, yaml.Unmarshal([]byte(text), &file))
	found.collect(&file)
	return found
}

// step starts a script as the runner does. An earlier step must have begun, because they share a file name.
func (p *project) step(script string) *process {
	p.t.Helper()
	_ = os.Remove(p.home + "/step.sh")
	p.save("step.sh", script)
	return p.start(p.exports + "\nexec 3<&0 </dev/null\n" + p.runner.shell)
}

// startDeploy runs a new pipeline up to its deploy.
func (p *project) startDeploy(steps []string) *process {
	p.t.Helper()
	p.save("github.env", "")
	last := len(steps) - 1
	for _, script := range steps[:last] {
		p.step(script).succeed()
	}
	deploy := p.step(steps[last])
	deploy.await("^deploying$")
	p.awaitTeamKey("billing/prod", 1, 0)
	return deploy
}

func (p *project) cancel(step *process) {
	p.t.Helper()
	p.runner.cancel(step)
	if step.wait() == nil {
		p.t.Errorf("a cancelled step has succeeded:\n%s", step.printed())
	}
}

func (p *project) awaitEndOfDeploy() {
	p.t.Helper()
	p.repeat(`! grep -q deploy.sh "/proc/$(cat deploy.pid)/cmdline"`)
}

func TestPipelinesDeployAndLeaveNothingBehindWhenCancelled(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		on      runner
		recipes []string
	}{
		"GitHub":            {gitHub, []string{"runs-on", "GITHUB_ENV"}},
		"GitLab on a host":  {gitLabOnHost, []string{"variables:", "stages:"}},
		"GitLab through su": {gitLabPackaged, []string{"variables:", "stages:"}},
		"GitLab in Docker":  {gitLabInDocker, []string{"variables:", "stages:"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			p := newProject(t, c.on)
			for _, part := range c.recipes {
				p.cancelAtEachStage(p.recipe(part))
			}
			p.runDuringFreeze(p.recipe(c.recipes[1]))
		})
	}
}

// cancelAtEachStage cancels a pipeline while it is queued, and then while it deploys. The third run succeeds.
func (p *project) cancelAtEachStage(recipe pipeline) {
	p.run(holdProd)
	queued := p.step(recipe.steps[0])
	p.awaitTeamKey("billing/prod", 1, 1)
	p.cancel(queued)
	p.step(recipe.cleanup).succeed()
	p.awaitTeamKey("billing/prod", 1, 0)
	p.run(releaseProd)

	p.cancel(p.startDeploy(recipe.steps))
	p.awaitEndOfDeploy()
	p.step(recipe.cleanup).succeed()
	p.run(holdProd + "; " + releaseProd) // The wait is too short for a lease to run out.

	deploy := p.startDeploy(recipe.steps)
	p.expect("caddylock query billing/prod --who --envfile client.env", " note=")
	deploy.enter("done")
	deploy.succeed()
	p.step(recipe.cleanup).succeed()
	p.expect("caddylock query billing/prod --envfile client.env", " free$")
}

// runDuringFreeze checks that a pipeline of several steps fails before its migration, and frees its key.
func (p *project) runDuringFreeze(recipe pipeline) {
	p.run(p.block(deploysPage, "acquire billing/freeze") + "rm migrated")
	p.step(recipe.steps[0]).succeed()
	check := p.step(recipe.steps[1])
	if err := check.wait(); err == nil || !strings.Contains(check.printed(), "month-end close") {
		p.t.Errorf("got %v and %q, want a failure and the note", err, check.printed())
	}
	p.step(recipe.cleanup).succeed()
	p.expect("test ! -e migrated; caddylock query billing/prod --envfile client.env", " free$")
}

func TestCancelledGitHubStepWithoutExecStillDeploys(t *testing.T) {
	t.Parallel()
	effort.SkipUnlessFull(t, "waits for the runner's TERM")
	p := newProject(t, gitHub)
	p.run(holdProd)
	queued := p.step(strings.TrimPrefix(p.recipe("runs-on").steps[0], "exec "))
	p.awaitTeamKey("billing/prod", 1, 1)
	p.cancel(queued)
	p.run(releaseProd)
	queued.await("^deploying$")
}

func TestQueuedRunUnderNohupOutlivesItsShell(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	r := newTeamMember(t)
	r.run(holdProd)
	shell := r.start("nohup caddylock run billing/prod --envfile client.env -- echo deployed & wait")
	r.awaitTeamKey("billing/prod", 1, 1)
	must(t, syscall.Kill(-shell.shell.Process.Pid, syscall.SIGHUP))
	_ = shell.shell.Process.Kill() // It ignores HUP if the tests do.
	_ = shell.wait()
	r.run(releaseProd)
	shell.await("^deployed$")
}

func TestTwoPushesShowWhatThePageSays(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	p := newProject(t, gitLabOnHost)
	steps, query := p.recipe("variables:").steps, p.block(deploysPage, "caddylock query")
	first := p.startDeploy(steps)
	second := p.step(steps[0])
	variable := regexp.MustCompile(`"[^"]*@[^"]*"|\d+s`)
	second.await(variable.ReplaceAllString(regexp.QuoteMeta(p.block(deploysPage, "waiting for")), ".*"))

	p.cancel(second)
	p.repeat(strings.TrimSpace(query) + " | grep waiters=0")
	first.enter("done")
	first.succeed()
	p.expect(query, "^billing/prod free$")
}

func TestGitHubKillsADeployThatIgnoresSignals(t *testing.T) {
	t.Parallel()
	effort.SkipUnlessFull(t, "waits for the runner's KILL")
	p := newProject(t, gitHub)
	p.install("deploy.sh", "#!/bin/sh\ntrap '' INT TERM; "+deployTool)
	p.cancel(p.startDeploy(p.recipe("runs-on").steps))
	p.awaitEndOfDeploy()
	p.expect("caddylock query billing/prod --envfile client.env", ` held .* left=[12]?\d(\.\d+)?s `)
}

func TestFreezeStopsAQueuedDeploy(t *testing.T) {
	t.Parallel()
	p := newProject(t, gitHub)
	script := p.block(deploysPage, "--pass-secrets")
	running := p.startDeploy([]string{script})
	queued := p.step(script)
	p.awaitTeamKey("billing/prod", 1, 1)
	p.expect("caddylock query billing/prod --who --envfile client.env", " name=deploy@")
	freeze := p.start(p.block(deploysPage, "acquire billing/freeze"))
	p.awaitTeamKey("billing/freeze", 1, 1)

	running.enter("done")
	running.succeed()
	freeze.succeed()
	err := queued.wait()
	if queued.shell.ProcessState.ExitCode() != 75 || !strings.Contains(queued.printed(), "month-end close") {
		t.Errorf("got %v and %q, want exit status 75 and the note", err, queued.printed())
	}
}

func TestHotfixPassesAQueuedDeploy(t *testing.T) {
	t.Parallel()
	p := newProject(t, gitHub)
	script := p.block(deploysPage, "--any")
	p.run(holdProd)
	ordinary := p.step(script)
	p.repeat("caddylock pools --envfile client.env | grep '1 waiting'")
	hotfix := p.step(p.block(deploysPage, "hotfix"))
	p.awaitTeamKey("billing/prod", 1, 1)
	p.run(releaseProd)

	for _, next := range []*process{hotfix, ordinary} {
		next.await("^deploying$")
		next.enter("done")
		next.succeed()
	}
}

func TestOnlyTheNewestCommitIsDeployed(t *testing.T) {
	t.Parallel()
	p := newProject(t, gitHub)
	script := p.block(deploysPage, "ls-remote")
	const commit = "git -c user.name=ana -c user.email=ana@example.com commit --allow-empty -m change"
	p.run("git init -b main; git remote add origin .; " + commit)
	newest := p.startDeploy([]string{script})
	newest.enter("done")
	newest.succeed()

	p.run(commit + "; git checkout HEAD^")
	p.step(script).await("^skipped")
	p.run("git remote remove origin")
	if p.step(script).wait() == nil {
		t.Error("a job that cannot see the branch has succeeded")
	}
}
