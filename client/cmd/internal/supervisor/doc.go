// Package supervisor runs a program for as long as a lock is held.
//
// # Vocabulary
//
//   - wrapper: the process of "caddylock run" or "caddy lock run".
//   - command: the program that the wrapper runs.
//   - group: the process group that the command leads. It includes the command's descendants,
//     unless they leave it.
//   - leftovers: the processes that remain in the group after the command has exited.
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
//  1. The wrapper releases the lock only when the group is empty. If a process cannot be killed,
//     the wrapper lets the lease expire.
//  2. Every other exit path releases the lock.
//  3. A signal reaches the command once: from the terminal if the command is in the foreground,
//     and otherwise through the wrapper.
package supervisor
