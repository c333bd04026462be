package supervisor

import (
	"os"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// job is a running command. Windows has no Unix-style process groups, so child processes are not
// tracked, Ctrl+C reaches the command through the console, and terminating means killing.
type job struct {
	process *os.Process
	stopped chan struct{} // never receives a value
	ended   chan struct{}
	state   *os.ProcessState
}

func startJob(path string, argv, environ []string, files []*os.File) (*job, error) {
	process, err := os.StartProcess(path, argv, &os.ProcAttr{Env: environ, Files: files})
	if err != nil {
		return nil, err
	}
	j := &job{process: process, ended: make(chan struct{})}
	go func() {
		defer close(j.ended)
		j.state, _ = process.Wait()
	}()
	return j, nil
}

func (j *job) code() int {
	if j.state == nil {
		return cli.ExitOther
	}
	return j.state.ExitCode()
}

// signal does nothing, because the console signals the command directly.
func (j *job) signal(os.Signal) {}

func (j *job) terminate() { j.kill() }

func (j *job) kill() { _ = j.process.Kill() }

func (j *job) alive() bool { return false }

func (j *job) onExit() {}

func (j *job) spareDaemons() {}

func (j *job) disown() {}

func (j *job) propagateInterrupt() {}

func (j *job) suspend(chan os.Signal) (suspended bool) { return false }

func (j *job) mayResume() bool { return true }

func (j *job) resume() {}

// jobControlSignals returns nil, because Windows has none.
func jobControlSignals() []os.Signal { return nil }
