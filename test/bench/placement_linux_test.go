package main

import (
	"os/exec"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

func TestServersAndCallersGetSeparateCoresForAWhile(t *testing.T) {
	if runtime.NumCPU() < 2 {
		t.Skip("this test needs two cores")
	}
	runtime.LockOSThread() // The server ends with the thread that started it.
	defer runtime.UnlockOSThread()
	server, err := startProcess(t.TempDir(), exec.Command("sleep", "600"))
	if err != nil {
		t.Fatal(err)
	}
	defer server.kill()
	coresOf := func(pid int) int {
		var cores unix.CPUSet
		if err := unix.SchedGetaffinity(pid, &cores); err != nil {
			t.Fatal(err)
		}
		return cores.Count()
	}

	s := &suite{running: []*service{{processes: []*process{server}}}}
	err = s.apart(func() {
		if ours, theirs := coresOf(0), coresOf(server.Pid()); ours != runtime.NumCPU()/2 || ours+theirs != runtime.NumCPU() {
			t.Errorf("the caller has %d cores and the server %d, want the halves of %d", ours, theirs, runtime.NumCPU())
		}
	})
	if err != nil || coresOf(0) != runtime.NumCPU() || coresOf(server.Pid()) != runtime.NumCPU() {
		t.Errorf("afterwards: got %v, %d and %d cores, want all for both", err, coresOf(0), coresOf(server.Pid()))
	}
}
