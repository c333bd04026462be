//go:build unix

package supervisor

import (
	"os"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
)

// mainSignals are the signals that --signal-main keeps from the command's children. TERM alone is too few,
// because HUP would kill gunicorn's workers. INT and QUIT would be too many, because a shell whose step has
// survived them goes on with its next step.
var mainSignals = []syscall.Signal{unix.SIGHUP, unix.SIGTERM, unix.SIGUSR1, unix.SIGUSR2, unix.SIGALRM, unix.SIGABRT}

// signal forwards sig to the group, or to the command alone. It leaves the strays to the command, which may
// want to stop them in an order of its own.
func (j *job) signal(sig os.Signal) {
	number, _ := sig.(syscall.Signal)
	j.interrupted = j.interrupted || number == unix.SIGINT
	if number == unix.SIGCONT {
		j.stopSignal.Store(0) // Reset first, because the command may stop again immediately.
		signalGroups(j.frozen, number)
		j.frozen = nil
	}

	// The target may have had its TERM already. A sender who repeats the signal means it.
	firstTERM := number == unix.SIGTERM && !j.cancelled
	j.cancelled = j.cancelled || firstTERM
	switch alone := j.isForCommandAlone(number); {
	case alone && firstTERM:
		j.family.terminateProcess(j.pid)
	case alone:
		_ = unix.Kill(j.pid, number)
	case firstTERM:
		j.family.terminate(j.group, j.family.work())
	default:
		_ = signalGroup(j.group, number)
	}

	if asksToStop(number) {
		j.family.stage = stopping
		j.signal(unix.SIGCONT) // A stopped process could not react, and the wrapper does not know of every stop.
	}
}

// isForCommandAlone reports whether sig must spare the rest of the group.
func (j *job) isForCommandAlone(sig syscall.Signal) bool {
	select {
	case <-j.ended: // The command's ID may belong to another process by now.
		return false
	default:
		return j.signalMain && slices.Contains(mainSignals, sig)
	}
}

// terminate sends SIGTERM to the processes of the work that have not had it.
func (j *job) terminate() {
	j.family.stage = stopping
	work := j.family.work()
	j.family.terminate(j.group, work)
	j.terminateStrays(work)
	j.signal(unix.SIGCONT)
}

func (j *job) terminateStrays(work []member) {
	for _, group := range groupsOf(work) {
		if group != j.group {
			j.family.terminate(group, work)
		}
	}
}

func (j *job) kill() {
	j.killed = true
	j.signal(unix.SIGKILL)
	signalGroups(groupsOf(j.family.work()), unix.SIGKILL)
}

// killStopped kills the work without continuing it. The children go first, because the kernel continues
// a stopped group that loses its last parent in the session.
func (j *job) killStopped() {
	groups := groupsOf(j.family.work())
	slices.Reverse(groups)
	signalGroups(append(groups, j.group), unix.SIGKILL)
}
