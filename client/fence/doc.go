// Package fence lets a resource reject writes from a program that has lost its lock.
//
// A lease cannot stop a former holder from writing. The holder may be paused by garbage
// collection, a suspended machine or a full disk, or its packets may be delayed. Meanwhile its
// lease expires and the next holder starts. Checking the clock does not help, because any amount
// of time can pass between the check and the write. The lock server never sees the write. A
// failover or a partition can also give a key two holders.
//
//	holder A    token 33 |== works ==|...... paused ......| write, token 33
//	                                 ^ lease expires               |
//	holder B                           token 34 |= works =| write  |
//	                                                        |      |
//	resource    greatest token seen: 33                     34     34 > 33: rejected
//
// Every grant therefore has a fencing token, a number greater than all earlier tokens. The holder
// sends it with each write, and the resource must
//
//  1. store the greatest accepted token at least as durably as its data;
//  2. reject a smaller token and accept an equal one, because a holder may write many times;
//  3. compare the token, store it and write the data in one atomic step;
//  4. do this for every write, because one unguarded path defeats the protection.
//
// This package implements rules 1 to 3:
//
//   - [Memory] guards the state of one process, and ends with it.
//   - [SQL] guards database rows, in the transaction of the write.
//   - [Handler] guards an HTTP service with any [Guard].
//
// The file example applies the rules to a resource without transactions.
//
// # Shared locks
//
// Shared holders have different tokens at the same time, so they must not reject each other. An
// exclusive token must not be below any token seen. A shared token must not be below the greatest
// exclusive one. [Memory.DoShared], [SQL.DoShared] and [SharedHandler] apply the second rule.
// Choose by the kind of the lock, not by whether the holder reads or writes.
//
// A guard cannot enforce the limit of a semaphore. Among its holders, no token tells which one has
// lost its lease.
//
// # Limits
//
// A guard orders writes but does not undo them, so a former holder's partial work remains. Put
// related writes in one transaction, or let the next holder detect and repair partial work. If a
// write depends on a read, do the read under the same guard.
//
// A guard learns of a new holder only from its first write. Until then it accepts the former
// holder's writes. That is safe, because they precede all work of the new holder.
//
// One lock may protect several resources. All tokens for one resource must come from one cluster,
// and from one key if the lock is to provide mutual exclusion.
//
// Tokens are not authenticated. A caller that sends [MaxToken] locks out all others permanently. A
// token can also be used to release its lock, so do not show tokens to untrusted parties.
package fence
