package supervisor

import (
	"fmt"
	"strings"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// maxNamed is how many processes a message names.
const maxNamed = 5

// onlyHelpersAreLeft reports whether the leftovers may end without failing the run.
func (s *supervisor) onlyHelpersAreLeft() bool {
	_, asleep := s.job.leftovers()
	return (s.StopHelpers || asleep) && len(s.job.workers()) == 0
}

// recordCut is called before the wrapper ends the leftovers. It tells the user, and makes the run fail
// with code unless the command has failed too. It does nothing if the leftovers have just finished, or
// if they are helpers at the end of their grace.
func (s *supervisor) recordCut(code int, action string) {
	if s.terminated || s.cutShort != 0 || !s.job.alive() {
		return
	}
	names, asleep := s.job.leftovers()
	graceIsOver := code == cli.ExitOther
	if graceIsOver && (s.StopHelpers || asleep) {
		s.Log.Info("terminating helpers", "processes", strings.Join(names, ", "))
		return
	}

	advice := `if they are work that must finish, end the script with "wait"; `
	if graceIsOver || (code == cli.ExitTooLong && len(s.job.workers()) == 0) {
		advice += "if they are helpers that never finish, pass --stop-helpers; "
	}
	// A plain "setsid ./app &" is wrong advice. After "cd dir &&", bash keeps a subshell as the service's
	// parent, so both are leftovers. No rule can spare that subshell, because it may have work left to do.
	advice += `if one is a service that must stay, start it as in "setsid -f ./app </dev/null >app.log 2>&1", ` +
		`or with BusyBox as in "exec setsid ./app </dev/null >app.log 2>&1 &"`

	s.cutShort = code
	s.notice(fmt.Sprintf("%s the processes that the command left behind%s, so the run has failed; %s", action, inBrackets(names), advice))
}

// warnOfPossibleWorkers is called when the wrapper lets the daemons go. Nothing tells a worker that a
// failed script has detached from a service, so only the user can know that it needed the lock.
func (s *supervisor) warnOfPossibleWorkers() {
	if names := s.job.possibleWorkers(); len(names) > 0 {
		s.notice("warning: the command has failed, and run does not wait for the processes that it has detached" + inBrackets(names) +
			`; if they are services, redirect both their outputs; if they are workers, let the command wait for them, ` +
			`or write "run --any KEY" unless you need --and or --token`)
	}
}

// notice prints in the background, because a full pipe must not delay TERM and KILL.
func (s *supervisor) notice(message string) {
	s.notices.Go(func() { s.System.PrintStderr(message) })
}

// inBrackets lists the first names for a message. Only Linux knows any.
func inBrackets(names []string) string {
	if len(names) == 0 {
		return ""
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed:maxNamed], fmt.Sprint(len(names)-maxNamed, " more"))
	}
	return " (" + strings.Join(names, ", ") + ")"
}
