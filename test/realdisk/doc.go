// Package realdisk gives a test its own ext4 file system, on a loop device, that can lose power,
// hang or turn read-only. It needs Linux, root, e2fsprogs and util-linux. Without them the test is
// skipped.
package realdisk
