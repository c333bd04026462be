package supervisor

import (
	"fmt"
	"maps"
	"os"
	"strings"
)

// isProxy reports whether a process has its input from a daemon, and shares a second pipe with it for the
// answers. That is how the ProxyJump or ProxyCommand of a shared ssh connection looks. It stays in the
// command's group when the master detaches, and ends with the master. Without this rule, every successful
// Ansible run through a bastion would fail for its leftovers.
func isProxy(p, daemon, wrapper process) bool {
	input, shared := pipesOf(p.pid)
	daemonInput, ofDaemon := pipesOf(daemon.pid)
	_, ofWrapper := pipesOf(wrapper.pid)

	// A master also holds its clients' streams, and the job may be such a client.
	maps.DeleteFunc(shared, func(pipe string, _ bool) bool { return !ofDaemon[pipe] || ofWrapper[pipe] })
	return shared[input] && len(shared) > 1 && input != daemonInput // Equal inputs are merely inherited.
}

// pipesOf returns the kernel's names of the pipes that a process has open. input is its standard input,
// if that is one of them. The output may have any descriptor, because ssh moves it.
func pipesOf(pid int) (input string, all map[string]bool) {
	all = make(map[string]bool)
	folder := fmt.Sprintf("/proc/%d/fd/", pid)
	entries, _ := os.ReadDir(folder)
	for _, entry := range entries {
		if name, _ := os.Readlink(folder + entry.Name()); strings.HasPrefix(name, "pipe:") {
			all[name] = true
			if entry.Name() == "0" {
				input = name
			}
		}
	}
	return input, all
}
