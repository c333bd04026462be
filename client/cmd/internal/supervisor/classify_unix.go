//go:build unix

package supervisor

import (
	"os"
	"slices"

	"github.com/caddylock/caddylock/client/cmd/cli"
)

// relays are the programs that start one child and pass TERM on to it. The list only spares that
// child a second TERM. It has no effect on KILL or on the release.
var relays = []string{"su", "runuser", "sudo", "timeout", "tini", "dumb-init"}

// quitlessShells are the programs that ignore QUIT however they were started.
var quitlessShells = []string{"bash", "busybox", "zsh"}

// process is what was read about an entry of the system's process table.
type process struct {
	pid, parent, group, session int
	state                       rune
	name                        string
	// forked reports whether the process has executed no program since its fork.
	forked bool
	// root reports whether the process belongs to the run and its parent does not. That holds for the
	// command, and for the descendants that have lost their parent.
	root bool
	// traits and pipes are read only for the processes that [inspect] selects. traits stays nil for an
	// exiting process and for another user's.
	traits *traits
	pipes  pipes
}

// traits are what tells a worker from a daemon.
type traits struct {
	// streams has the kernel's names of standard input, output and error, such as "pipe:[7]".
	streams [3]string
	// launch is the value of torchrun's variable, if any.
	launch string
	// program is the name of the executable file. For a script, that is its interpreter.
	program string
	// ignoresQuit and ignoresInterrupt report whether the process ignores QUIT and INT.
	ignoresQuit, ignoresInterrupt bool
}

// pipes has the kernel's names of the pipes that a process has open.
type pipes struct {
	// input is the standard input, if that is a pipe.
	input string
	all   map[string]bool
}

// stage is how far a run has come.
type stage int

const (
	// running lasts until the command exits. There are no workers and no proxies yet.
	running stage = iota
	// succeeded and failed follow the command's exit.
	succeeded
	failed
	// crashed replaces failed if a launcher has probably died before its workers.
	crashed
	// stopping lasts from the moment when the work is told to stop. Every descendant is work then,
	// because the signal may have ended the parent that waited for it.
	stopping
)

// situation is what [classify] must know besides the process table.
type situation struct {
	wrapper process
	stage   stage
	// workers has the IDs of the processes that were workers when their traits could last be read. That
	// verdict stands while a process exits, because a GPU is freed only after it has lost its streams.
	workers map[int]bool
}

// role is what a process is to a run. The package's comment describes workers, daemons and proxies.
type role string

const (
	// insider is work in the wrapper's session, in the command's group or in another one.
	insider role = "insider"
	worker  role = "worker"
	// branch is work in another session. A chain of living parents leads from that session to an insider
	// or a worker, or the run is stopping.
	branch role = "branch"
	daemon role = "daemon"
	proxy  role = "proxy"
)

// member is a process of a run.
type member struct {
	process
	role role
	// relayed reports whether the process gets its TERM from a nested wrapper or one of the relays.
	relayed bool
}

// isWork reports whether the process must exit before the lock is released.
func (m member) isWork() bool { return m.role != daemon && m.role != proxy }

// classify returns the roots of table and their descendants, parents first, each with its role. It is the
// only place that decides what a run's work is, for the wrapper and for the sweep. It reads and changes
// nothing outside its arguments.
func classify(table []process, s situation) (members []member) {
	children := make(map[int][]process)
	attached := map[int]bool{s.wrapper.session: true} // the sessions of the work
	for _, p := range table {
		switch {
		case !p.root:
			children[p.parent] = append(children[p.parent], p)
		case s.isWorker(p):
			members = append(members, member{process: p, role: worker})
			attached[p.session] = true
		default:
			members = append(members, member{process: p})
		}
	}

	nested := make(map[int]bool) // the processes that belong to the command of a nested wrapper
	for i := 0; i < len(members); i++ {
		parent := members[i]
		for _, p := range children[parent.pid] {
			startedByWrapper := parent.name == s.wrapper.name && p.group != parent.group
			nested[p.pid] = nested[parent.pid] || startedByWrapper
			attached[p.session] = attached[p.session] || attached[parent.session]
			members = append(members, member{process: p, relayed: nested[p.pid] || slices.Contains(relays, parent.name)})
		}
	}

	var masters []process
	for i, m := range members {
		switch {
		case m.role == worker:
		case m.session == s.wrapper.session:
			members[i].role = insider
		case attached[m.session] || s.stage == stopping:
			members[i].role = branch
		default:
			members[i].role = daemon
			if m.forked && s.stage.followsExit() {
				masters = append(masters, m.process)
			}
		}
	}

	proxies := make(map[int]bool)
	for i, m := range members {
		servesMaster := m.root && m.role == insider && slices.ContainsFunc(masters, func(master process) bool {
			return m.pipes.serve(master.pipes, s.wrapper.pipes)
		})
		if servesMaster || proxies[m.parent] {
			members[i].role, proxies[m.pid] = proxy, true
		}
	}
	return members
}

// onlySleep reports whether there is work, and all of it is the program sleep. A script that kills its
// watchdog or keep-alive loop leaves such a process, and nothing is lost when it ends. If a command were
// to follow the sleep, its shell would be among the work. Outside Linux the list is always empty, which
// proves nothing.
func onlySleep(work []member) bool {
	return len(work) > 0 && !slices.ContainsFunc(work, func(m member) bool { return m.name != "sleep" })
}

// Two exit codes above 128 are common in scripts that no signal has ended. The list must stay exact, because
// Python's sys.exit(subprocess.call(…)) reports a killed launcher as 247.
const (
	exitOfBrokenPipe = 141 // as after "| head" under pipefail
	exitOfFailedSSH  = 255
)

// stageAfter returns the stage that follows the command's exit. A code above 128 tells of a signal, which
// has left a launcher no time to end its workers. In a pool any failure counts, because its members are
// typically GPUs, and its jobs launchers.
func stageAfter(code int, inPool bool) stage {
	signalled := code > cli.ExitSignal && code != exitOfBrokenPipe && code != exitOfFailedSSH
	switch {
	case code == 0:
		return succeeded
	case signalled || inPool:
		return crashed
	}
	return failed
}

// followsExit reports whether the command has exited, and nothing has told the rest to stop.
func (s stage) followsExit() bool { return s != running && s != stopping }

// isWorker judges a root. It does so anew each time, because a service may leave the session a moment
// before it lets go of the job's streams.
//
// Two simpler rules fail. If every descendant is work, the run ends tmux servers and shared ssh
// connections. If only a shared output counts, it misses a torchrun that writes to a log.
func (s situation) isWorker(p process) bool {
	if !s.stage.followsExit() || p.pid != p.session {
		return false
	}
	if p.traits == nil || s.wrapper.traits == nil {
		return s.workers[p.pid]
	}

	its, ours := *p.traits, *s.wrapper.traits
	switch {
	case p.forked:
		return false // It has detached itself, as tmux, ssh and git gc do. A launcher executes its workers.
	case its.isInBackground() && !ours.isInBackground():
		return false // A script has put it into the background, like the manual's service.
	case p.name == s.wrapper.name:
		return false // A detached wrapper may be queued for this run's key.
	case its.launch != "" && its.launch != ours.launch:
		// A daemon that a worker has started has the variable too, but seldom an output.
		return s.stage != succeeded || len(its.outputs()) > 0
	}
	// The worker of another launcher has kept the job's streams. So has a server that pg_ctl starts without
	// a log file, which would hold the lock for ever. An ordinary failure is therefore not enough.
	return s.stage == crashed && its.streams[0] == ours.streams[0] && its.sharesOutput(ours)
}

// isInBackground reports whether a script has started the process with &, which makes it ignore INT and
// QUIT. Many services then handle INT, so QUIT tells more. But some shells always ignore QUIT, and they lead
// the session after "su -c" and "torchrun --no-python".
func (t traits) isInBackground() bool {
	if slices.Contains(quitlessShells, t.program) {
		return t.ignoresQuit && t.ignoresInterrupt
	}
	return t.ignoresQuit
}

func (t traits) sharesOutput(other traits) bool {
	return slices.ContainsFunc(t.outputs(), func(name string) bool { return slices.Contains(other.outputs(), name) })
}

// outputs returns standard output and error, unless they are closed or discarded.
func (t traits) outputs() []string {
	return slices.DeleteFunc(t.streams[1:], func(name string) bool { return name == "" || name == os.DevNull })
}

// serve reports whether a process has its input from a daemon, and shares a second pipe with it for the
// answers. That is how the ProxyJump or ProxyCommand of a shared ssh connection looks. It stays in the
// command's group when the master detaches, and ends with the master. Without this rule, every successful
// Ansible run through a bastion would fail for its leftovers.
func (p pipes) serve(master, wrapper pipes) bool {
	shared := make(map[string]bool)
	for pipe := range p.all {
		if master.all[pipe] && !wrapper.all[pipe] { // A master also holds its clients' streams, and the job may be one.
			shared[pipe] = true
		}
	}
	return shared[p.input] && len(shared) > 1 && p.input != master.input // Equal inputs are merely inherited.
}
