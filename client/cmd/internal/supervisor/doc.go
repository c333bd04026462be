// Package supervisor runs a program for as long as a lock is held.
//
// # Vocabulary
//
//   - wrapper: the process of "caddylock run".
//   - command: the program that the wrapper runs.
//   - group: the process group that the command leads. It includes the command's descendants,
//     unless they leave it.
//   - strays: descendants in other groups of the same session, such as "timeout" and its child. The
//     wrapper finds them on Linux, and terminates and awaits them together with the group.
//   - leftovers: the strays and members of the group that remain after the command has exited.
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
//     apply.
//  3. A signal reaches the command once: from the terminal if the command is in the foreground,
//     and otherwise through the wrapper.
package supervisor
