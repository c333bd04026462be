package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// apart calls measure while the running services have one half of the cores, and their callers the other.
// A load without concurrency otherwise changes its speed up to threefold whenever the kernel moves a thread.
func (s *suite) apart(measure func()) (err error) {
	var all unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return fmt.Errorf("reading the cores of this process: %w", err)
	}
	callers, servers := halve(all)
	defer func() { err = errors.Join(err, confine(os.Getpid(), all)) }()

	err = confine(os.Getpid(), callers)
	for _, v := range s.running {
		for _, p := range v.processes {
			err = errors.Join(err, confine(p.Pid(), servers))
		}
	}
	measure()
	return err
}

// serverCore returns the number of a core that apart keeps free of callers.
func serverCore() (string, error) {
	var all unix.CPUSet
	if err := unix.SchedGetaffinity(0, &all); err != nil {
		return "", fmt.Errorf("reading the cores of this process: %w", err)
	}
	_, servers := halve(all)
	core := 0
	for !servers.IsSet(core) {
		core++
	}
	return strconv.Itoa(core), nil
}

// halve splits a set of cores. If it has only one core, both halves get that core.
func halve(all unix.CPUSet) (lower, upper unix.CPUSet) {
	upper = all
	for core := 0; lower.Count() < all.Count()/2; core++ {
		if all.IsSet(core) {
			lower.Set(core)
			upper.Clear(core)
		}
	}
	if lower.Count() == 0 {
		return all, all
	}
	return lower, upper
}

// confine moves all threads of a process and of its descendants to the cores. It repeats until none is
// left, because a thread that starts meanwhile inherits the old cores.
func confine(pid int, cores unix.CPUSet) error {
	for moved := true; moved; {
		moved = false
		for _, thread := range threadsBelow(strconv.Itoa(pid)) {
			var current unix.CPUSet
			if unix.SchedGetaffinity(thread, &current) != nil || current == cores {
				continue
			}
			if err := unix.SchedSetaffinity(thread, &cores); err != nil && !errors.Is(err, unix.ESRCH) {
				return fmt.Errorf("moving thread %d to other cores: %w", thread, err)
			}
			moved = true
		}
	}
	return nil
}

// threadsBelow lists the threads of a process and of its descendants. It leaves out those that end meanwhile.
func threadsBelow(pid string) (threads []int) {
	tasks := filepath.Join("/proc", pid, "task")
	entries, _ := os.ReadDir(tasks)
	for _, entry := range entries {
		thread, _ := strconv.Atoi(entry.Name())
		threads = append(threads, thread)

		children, _ := os.ReadFile(filepath.Join(tasks, entry.Name(), "children"))
		for child := range strings.FieldsSeq(string(children)) {
			threads = append(threads, threadsBelow(child)...)
		}
	}
	return threads
}
