//go:build linux

package fencing

import (
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/ports"
)

// A 503 invites a retry, so only a request whose work has not begun may get it.
func TestSpringAnswersAnOutageWith503UnlessTheWorkHasBegun(t *testing.T) {
	nobodyListens := ports.Free(t)
	host, port, err := net.SplitHostPort(nobodyListens)
	must(t, err)

	for path, want := range map[string]string{"/counters/1": "503", "/lost": "unhandled loss"} {
		command := javaProgram("SpringSite", host, port, "1", path)
		site := exec.CommandContext(t.Context(), command[0], command[1:]...)
		site.Env = append(os.Environ(), "LOCK_ADDR="+nobodyListens)
		site.Stderr = os.Stderr
		answer, err := site.Output()
		must(t, err)
		expect(t, "the answer to "+path, strings.TrimSpace(string(answer)), want)
	}
}
