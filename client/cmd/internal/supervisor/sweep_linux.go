package supervisor

import (
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// When the wrapper dies, its orphans pass to init, and no chain of parents leads to them. So the guard
// replaces itself with this program, which finds them by runVariable. It kills what the wrapper would have
// waited for if only the command had been killed: the strays in the wrapper's session, and the workers.
// The guard has the wrapper's session, streams and launchVariable, so it can judge in the wrapper's place.

// sweepVariable makes the program sweep. It holds the ID of the run, a space, and the wrapper's name.
const sweepVariable = "CADDYLOCK_SWEEP_RUN"

// init sweeps in place of main, so that it works in every program that contains the wrapper.
func init() {
	if run, name, ok := strings.Cut(os.Getenv(sweepVariable), " "); ok && run != "" {
		KeepIgnoredSignals()
		sweep(run, name)
		os.Exit(0)
	}
}

// prepareSweep adds to attr what the guard needs for the sweep, and returns the script's last line. The
// guard gets this program as an open file, because an upgrade may replace it during the run. Call done
// once the guard has started.
func prepareSweep(run string, attr *os.ProcAttr) (line string, done func()) {
	wrapper, err := readProcess(os.Getpid())
	if err != nil {
		return "", func() {}
	}
	program, err := os.OpenFile("/proc/self/exe", unix.O_PATH, 0)
	if err != nil {
		return "", func() {}
	}

	attr.Files = append(attr.Files, program)
	attr.Env = append(attr.Env, sweepVariable+"="+run+" "+wrapper.name, launchVariable+"="+os.Getenv(launchVariable))
	return "exec /proc/self/fd/4", func() { _ = program.Close() }
}

// sweep kills the work of a run whose wrapper has died. It works in rounds, because a worker is an orphan
// only once its launcher has died. It ends after two rounds without a find, because a process that is
// executing a program has no environment for a moment.
func sweep(run, wrapperName string) {
	wrapper, err := readProcess(os.Getpid())
	if err != nil {
		return
	}
	wrapper.name = wrapperName

	belongs := func(pid int) bool { return variableOf(pid, runVariable) == run }
	workerSessions := make(map[int]bool)
	deadline := time.Now().Add(killTimeout)
	for idle := 0; idle < 2 && time.Now().Before(deadline); time.Sleep(pollInterval) {
		idle++
		for _, p := range listProcesses() {
			if p.pid == p.session && belongs(p.pid) && !belongs(p.parent) {
				if worker, _ := judgeOrphan(p, wrapper, true); worker {
					workerSessions[p.session] = true
				}
			}

			isStray := p.session == wrapper.session && belongs(p.pid)
			if isStray || (workerSessions[p.session] && p.state != 'Z') {
				idle = 0
				_ = unix.Kill(-p.pid, unix.SIGKILL) // The group that it leads may have members without the variable.
				_ = unix.Kill(p.pid, unix.SIGKILL)
			}
		}
	}
}
