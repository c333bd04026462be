package kubernetes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/packaging/check/sandbox"
)

func TestCronJob(t *testing.T) {
	n := newNamespace(t)
	n.install("--set=replicas=1")
	example := strings.NewReplacer(
		"caddylock-client:local", clientImage,
		"debian:13-slim", clientImage,
		"  jobTemplate:", "  suspend: true\n  jobTemplate:",
	).Replace(read(t, "../../helm/cronjob.yaml"))

	n.startJob("example", example)
	if log := n.awaitJob("example"); !strings.Contains(log, "holding reports with token ") {
		t.Errorf("the job printed %q", log)
	}

	// Deleting the pod must end the job and release the lock.
	n.startJob("long", replaceLine(example, "args: ", `args: [sh, -c, 'echo child of $PPID.; exec sleep 600']`))
	sandbox.AwaitOutput(t, "child of 1.", n.kubectl("logs", "job/long"))
	n.run("delete", "job/long", "--cascade=foreground")
	sandbox.Run(t, n.inServer(0, "caddylock run reports --try -- caddylock version"))

	// The manual's command runs once for each scheduled time.
	_, block, _ := strings.Cut(read(t, "../../../docs/use/schedules.md"), "```yaml\n")
	command, _, _ := strings.Cut(block, "\n```")
	for i := range 2 {
		name := fmt.Sprint("once-", i)
		n.startJob(name, replaceLine(example, "command: [/tools/", command))
		log := n.awaitJob(name)
		if ran := strings.Contains(log, "holding reports"); ran != (i == 0) {
			t.Errorf("start %d printed %q, want only the first to run", i, log)
		}
	}
}

func replaceLine(text, beginning, line string) string {
	return regexp.MustCompile(regexp.QuoteMeta(beginning)+".*").ReplaceAllLiteralString(text, line)
}

func (n *namespace) startJob(name, cronJob string) {
	n.pipe(cronJob, "apply")
	n.run("create", "job", name, "--from=cronjob/report")
}

// awaitJob waits until a job has succeeded, and returns its log.
func (n *namespace) awaitJob(name string) string {
	n.run("wait", "job/"+name, "--for=condition=Complete", timeout)
	return n.run("logs", "job/"+name)
}
