package env

import (
	"hash/fnv"
	"os"
)

// bootID returns the value of [Runtime.Boot]. Only Linux has the file.
func bootID() uint64 {
	id, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	if err != nil {
		return 0
	}
	hash := fnv.New64a()
	_, _ = hash.Write(id)
	return hash.Sum64()
}
