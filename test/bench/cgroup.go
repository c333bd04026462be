package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
)

// newCgroup returns the directory of a new cgroup that may run for percent ms in every 100 ms.
func newCgroup(percent int) (string, error) {
	parent, quota := "/sys/fs/cgroup/cpu", "cpu.cfs_quota_us"
	if _, err := os.Stat("/sys/fs/cgroup/cgroup.controllers"); err == nil { // Only version 2 has this file.
		parent, quota = "/sys/fs/cgroup", "cpu.max"
	}
	group, err := os.MkdirTemp(parent, "caddylock-bench")
	if err != nil {
		return "", fmt.Errorf("%w, because a CPU quota needs root: %w", errMissing, err)
	}
	if err := os.WriteFile(filepath.Join(group, quota), []byte(strconv.Itoa(1000*percent)), 0o600); err != nil {
		_ = os.Remove(group)
		return "", fmt.Errorf("%w, because the CPU quota cannot be set: %w", errMissing, err)
	}
	return group, nil
}

// throttle limits each of the service's processes to a percentage of a core, unless that is 100.
func (v *service) throttle(percent int) error {
	if percent == 100 {
		return nil
	}
	for _, p := range v.processes {
		group, err := newCgroup(percent)
		if err != nil {
			return err
		}
		v.cgroups = append(v.cgroups, group)
		if err := os.WriteFile(filepath.Join(group, "cgroup.procs"), []byte(strconv.Itoa(p.Pid())), 0o600); err != nil {
			return err
		}
	}
	return nil
}
