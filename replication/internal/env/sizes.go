package env

// Sizes are the thresholds at which a node splits or delays its work. The simulator makes them small,
// because a run has too few locks to reach the defaults. A field of 0 selects the default.
type Sizes struct {
	// Chunk is the bytes of locks in one frame of a copy for a standby.
	Chunk int
	// Batch is the bytes of decisions in one entry of a quorum's log.
	Batch int
	// Part is the bytes of a Raft message in one frame.
	Part int
	// InFlight is the bytes of entries on their way to one follower.
	InFlight int
	// Round is the number of concurrent requests above which a round waits for them.
	Round int
	// Interleave sends entries between the chunks of one shard, as the earlier releases do.
	Interleave bool
}
