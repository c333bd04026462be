package store

// Every node saves its manifest at a takeover. That takes two syncs whatever the number of locks, so its time
// compares the nodes' disks. The two limits differ twofold, so that the role does not move between equal disks.

// BeginsSlowly reports whether replies wait for the first snapshot of a generation, on a disk that will take
// several failure timeouts for it. It does not block.
func (r *Recorder) BeginsSlowly(generation uint64) bool {
	saved, took := r.manifest.lastSave()
	return r.unopened.Load() && saved.Lineage.Last().Generation == generation && took > r.env.Options().FailureTimeout/2
}

// FollowsQuickly reports whether a standby has stored the active node's generation, on a disk that is much
// faster than that. It does not block.
func (r *Recorder) FollowsQuickly(generation uint64) bool {
	saved, took := r.manifest.lastSave()
	return saved.Floor >= generation && took < r.env.Options().FailureTimeout/4
}
