//go:build unix && !linux

package supervisor

// strays finds nothing on this platform, where orphans pass to init and leave no trace of their
// origin.
type strays struct{}

func watchStrays() *strays { return nil }

func (*strays) groups(int) []int { return nil }

func (*strays) unsupervised(int) []int { return nil }

func (*strays) freeze(int) []int { return nil }
