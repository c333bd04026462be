// Package supervisor runs a program for as long as a lock is held.
//
// # Vocabulary
//
//   - wrapper: the process of "caddylock run".
//   - command: the program that the wrapper runs.
//   - group: the process group that the command leads. It includes the command's descendants,
//     unless they leave it.
//   - strays: descendants in other groups or sessions, such as the children of "timeout" and "su".
//     The wrapper finds them on Linux.
//   - daemons: strays that have left both the session and their parents. They outlive a command that
//     ends by itself, whatever its exit code.
//   - work: the group and the strays. It includes the daemons only after a stop that the wrapper
//     has ordered or forwarded.
//   - leftovers: the work that remains after the command has exited.
//
// # The life of a run
//
//	look up ─► acquire ─► start ─► command runs ─► leftovers end ─► release ─► exit
//	   │126/127   │75/69/77  │126      │  lost                │ lost
//	   ▼          ▼          ▼         ▼                      ▼
//	  exit       exit     release     TERM ── grace ── KILL ─► exit 79
//
// A command that exceeds its time limit also gets TERM and KILL. The wrapper renews the lock
// meanwhile, then releases it and exits with 124.
//
// # Invariants
//
//  1. The wrapper releases the lock only when the command and its leftovers have exited. If a
//     process cannot be killed at the time limit, or the wrapper panics, the lease expires instead.
//  2. Every other exit path releases the lock. If the command never started, --at-least does not
//     apply. No path releases the lock of --token.
//  3. A signal reaches the command once: from the terminal if the command is in the foreground,
//     and otherwise through the wrapper.
//  4. The wrapper sends each process at most one TERM, unless it receives several itself.
//  5. A lock that cannot be renewed is lost a [Margin] before its lease ends. The work is sent KILL
//     before that end, even if its grace is not over.
package supervisor
