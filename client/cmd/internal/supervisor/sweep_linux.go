package supervisor

import (
	"os"
	"slices"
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

// protectEnvironment keeps runVariable where the sweep can read it. Python's setproctitle would otherwise
// overwrite the environment with the title. A value that the user has set stays.
func protectEnvironment(environ []string) []string {
	const keepEnvironment = "SPT_NOENV="
	if slices.ContainsFunc(environ, func(entry string) bool { return strings.HasPrefix(entry, keepEnvironment) }) {
		return environ
	}
	return append(environ, keepEnvironment+"1")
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

	workerSessions := make(map[int]bool) // They are remembered, because the worker may die before the rest.
	deadline := time.Now().Add(killTimeout)
	for idle := 0; idle < 2 && time.Now().Before(deadline); time.Sleep(pollInterval) {
		idle++
		kill := func(p process) {
			idle = 0
			_ = unix.Kill(-p.pid, unix.SIGKILL) // The group that it leads may have members without the variable.
			_ = unix.Kill(p.pid, unix.SIGKILL)
		}

		table := tableOfRun(run, wrapper.session)
		inspect(table, &wrapper)
		for _, m := range classify(table, situation{wrapper: wrapper, stage: crashed}) {
			switch {
			case m.role == worker:
				workerSessions[m.session] = true
			case m.session == wrapper.session: // A branch is judged in a later round, when it has lost its parent.
				kill(m.process)
			}
		}
		for _, p := range table {
			if workerSessions[p.session] && p.state != 'Z' {
				kill(p)
			}
		}
	}
}

// tableOfRun lists the processes, and finds the run's roots by runVariable. It omits the processes of
// session that lack the variable. One of them may be the guard of a nested run, which must stay for its
// own sweep.
func tableOfRun(run string, session int) (table []process) {
	belongs := func(pid int) bool { return variableOf(pid, runVariable) == run }
	for _, p := range listProcesses() {
		switch {
		case p.session == session && !belongs(p.pid):
			continue
		case p.session == session:
			p.root = !belongs(p.parent)
		case p.session == p.pid:
			p.root = belongs(p.pid) && !belongs(p.parent)
		}
		table = append(table, p)
	}
	return table
}
