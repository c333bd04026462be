//go:build linux

package fencing

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
)

// shellRecipe matches the key of the page's command, and the script that follows it.
var shellRecipe = regexp.MustCompile("(?s)`caddylock run (\\S+) -- sh ship.sh`.*?```sh\n(.*?)```")

// shipByScript runs ship.sh as the page's command does, and returns its exit status and output.
func (s *suite) shipByScript(t *testing.T, token uint64) (status int, output string) {
	t.Helper()
	page, err := os.ReadFile("../../docs/use/fencing.md")
	must(t, err)
	recipe := shellRecipe.FindStringSubmatch(string(page))
	if recipe == nil {
		t.Fatalf("the page has no match of %s", shellRecipe)
	}
	host, port, err := net.SplitHostPort(s.addr)
	must(t, err)

	script := exec.CommandContext(t.Context(), "sh", "-c", recipe[2])
	script.Env = []string{
		"PATH=" + os.Getenv("PATH"), "LOCK_KEY=" + recipe[1], fmt.Sprint("LOCK_TOKEN=", token),
		"PGHOST=" + host, "PGPORT=" + port, "PGUSER=test", "PGDATABASE=postgres",
	}
	printed, err := script.CombinedOutput()
	if script.ProcessState == nil {
		t.Fatal(err)
	}
	return script.ProcessState.ExitCode(), string(printed)
}

func (s *suite) testScript(t *testing.T) {
	python := s.holders["psycopg"].(*program)
	shipped := func() string {
		return fmt.Sprint(s.queryInt(t, "SELECT count(*) FROM orders WHERE status = 'shipped' AND id = 42"))
	}
	s.createOrders(t, "INT")
	execute(t, s.db, "INSERT INTO orders VALUES (42, 'paid')")
	expect(t, "Python with the later token", python.ship("42", base+34), "done")

	// Both recipes write the same status, so only another one shows a stale write.
	execute(t, s.db, "UPDATE orders SET status = 'returned' WHERE id = 42")
	if status, output := s.shipByScript(t, base+33); status != 3 || !strings.Contains(output, "stale fencing token") {
		t.Errorf("the stale script exited with %d and printed %q, want 3 and its refusal", status, output)
	}
	expect(t, "shipped by the stale script", shipped(), "0")

	if status, output := s.shipByScript(t, base+35); status != 0 {
		t.Fatalf("the script with the latest token exited with %d: %s", status, output)
	}
	expect(t, "shipped by the latest script", shipped(), "1")
	expect(t, "Python after the script", python.ship("42", base+34), stale(base+35))
}
