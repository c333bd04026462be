package env

import "golang.org/x/sys/unix"

func readBootID() ([]byte, error) { return unix.SysctlRaw("kern.bootsessionuuid") }
