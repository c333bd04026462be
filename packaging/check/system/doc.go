// Package system tries the built programs on the system that runs its tests, which may be Wine. The
// tests need no shell and no file of the repository:
//
//	go test ./system -args -programs DIR [-emulator qemu-aarch64]
package system
