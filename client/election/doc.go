// Package election elects one leader among the processes that campaign for a key.
//
// The leader is the holder of an exclusive lock on the key, and the other candidates wait in its
// queue, first in, first out. A term lasts from the grant until the leader resigns or loses the
// lock. A candidate has the name of its client, see [client.WithName].
//
// Most programs need only [Election.Run], or [Election.Start] for a candidate in the background.
// [Election.Campaign] returns a single term.
// [Election.Leader] and [Election.Observe] report the leader, also to a process that does not
// campaign.
//
// A [Spread] elects a leader for each of many keys, and gives every process an equal number of them.
//
// A paused leader can act after its term has ended, and a partition can produce two leaders. Send
// the term's token with every write. See package [github.com/caddylock/caddylock/client/fence].
package election
