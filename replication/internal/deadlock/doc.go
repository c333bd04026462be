// Package deadlock finds clients that wait for each other in a circle. It only reads the tables, from
// housekeeping, so no request pays for it.
//
// A wait depends on the holders of its key. A holder depends on the waits of
//
//   - the same client, which is a client ID with its identity, or else a connection,
//   - its descendants, such as a nested "caddylock run" (see [wire.Ancestry]), and
//   - clients with its identity, name and host, such as a later "caddylock acquire" of one script.
//
// One client can stand for many threads, so these do not count:
//
//   - a wait or a hold that is younger than [MinAge], because busy keys change hands,
//   - a wait for a pool, or for a lock that only waits out its at-least time,
//   - a candidate's wait, because replicas lead one election and stand by in another (see package campaign),
//   - a client's wait for its own lock, because threads queue for one key,
//   - the waits of a client that acts for many callers, such as a proxy (see [wire.IsIndependent]), and
//   - a wait for a semaphore that has a place whose holder is not stuck.
//
// A circle that remains is still only a hint, because the thread that waits may not be the one that
// holds. A real circle that passes through a candidate's wait is not found.
//
// Descendants count up to three locks deep. The command and the Go client read their ancestors from
// LOCK_PARENTS, which Client.ChildEnv sets. A child in another language needs its parent's name.
//
// While acquires wait, the search runs once a second in short steps. With very many waiters it runs less
// often, so that it uses 1 to 2% of a core. It reads the oldest 1,000 holders and 10,000 waiters of each key,
// and follows up to 100,000 links between clients. That can take tens of megabytes until the search ends.
package deadlock
