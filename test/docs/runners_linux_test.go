package docs

// This file imitates how the runners of GitHub and GitLab start and cancel a step.

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"go.yaml.in/yaml/v3"
)

// A runner starts and cancels steps.
type runner struct {
	// shell runs the step in the file step.sh.
	shell  string
	cancel func(*process)
	// needsSetpriv reports whether the page tells this runner's users to keep setpriv.
	needsSetpriv bool
}

const (
	gitLabScript = `'trap exit TERM; set -eo pipefail; : | eval "$(cat step.sh)"'`
	gitLabShell  = "exec bash -c " + gitLabScript
)

var (
	// gitHub follows src/Runner.Sdk/ProcessInvoker.cs in actions/runner. Each signal goes only to the shell.
	gitHub = runner{`export GITHUB_ENV=github.env; touch github.env; set -a; . ./github.env; exec bash -e step.sh`, func(p *process) {
		_ = p.shell.Process.Signal(syscall.SIGINT)
		defer time.AfterFunc(7500*time.Millisecond, func() { _ = p.shell.Process.Signal(syscall.SIGTERM) }).Stop()
		defer time.AfterFunc(10*time.Second, func() { _ = p.shell.Process.Kill() }).Stop()
		_ = p.wait()
	}, false}
	// gitLabOnHost follows helpers/process/killer_unix.go in gitlab-runner. TERM goes to the shell's group.
	gitLabOnHost = runner{gitLabShell, func(p *process) { _ = syscall.Kill(-p.shell.Process.Pid, syscall.SIGTERM) }, true}
	// gitLabPackaged is gitLabOnHost with --user, as the packages install it. su starts the shell in a new
	// session, so TERM reaches only su.
	gitLabPackaged = runner{`exec su -m -s /bin/bash root -c "PATH='$PATH'; "` + gitLabScript, gitLabOnHost.cancel, true}
	// gitLabInDocker follows shells/bash.go in gitlab-runner. TERM goes to each process, the youngest first.
	// The real runner also gives each a few seconds to exit.
	gitLabInDocker = runner{gitLabShell, func(p *process) {
		for _, pid := range slices.Backward(family(p.shell.Process.Pid)) {
			_ = syscall.Kill(pid, syscall.SIGTERM)
		}
	}, false}
)

// family returns a process and then its descendants.
func family(pid int) []int {
	pids := []int{pid}
	for _, child := range children(pid) {
		pids = append(pids, family(child)...)
	}
	return pids
}

func children(pid int) (pids []int) {
	files, _ := filepath.Glob("/proc/[0-9]*/status")
	for _, file := range files {
		status, _ := os.ReadFile(file) // The process may have exited.
		child, err := strconv.Atoi(filepath.Base(filepath.Dir(file)))
		if err == nil && strings.Contains(string(status), fmt.Sprintf("\nPPid:\t%d\n", pid)) {
			pids = append(pids, child)
		}
	}
	return pids
}

// A pipeline is a recipe of either service.
type pipeline struct {
	// exports sets the recipe's variables.
	exports string
	steps   []string
	// cleanup is the step that also runs after a failure, or "".
	cleanup string
}

// collect adds the variables and steps under node, in the order of the file.
func (p *pipeline) collect(node *yaml.Node) {
	var entry struct {
		Env, Variables map[string]string
		Run, If, When  string
		Script         []string
	}
	if node.Kind == yaml.MappingNode && node.Decode(&entry) == nil {
		for _, variables := range []map[string]string{entry.Env, entry.Variables} {
			for name, value := range variables {
				value = strings.ReplaceAll(value, "${{ secrets.LOCK_TLS_CA_DATA }}", teamCA)
				p.exports += fmt.Sprintf("export %s=%q\n", name, strings.ReplaceAll(value, "${{ secrets.LOCK_ACCESS_TOKEN }}", teamSecret))
			}
		}
		script := entry.Run + strings.Join(entry.Script, "\n")
		if entry.If == "always()" || entry.When == "always" {
			p.cleanup = script
		} else if script != "" {
			p.steps = append(p.steps, script)
		}
	}
	for _, child := range node.Content {
		p.collect(child)
	}
}
