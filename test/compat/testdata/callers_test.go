package clustertest

import (
	"bufio"
	"fmt"
	"os"
	"strings"
	"testing"

	_ "github.com/caddyserver/caddy/v2/modules/caddyhttp/caddyauth" // The recorder logs in to the status page.

	"github.com/caddylock/caddylock/test/conformance/godriver"
)

// TestCompatCallers is copied into a checkout of an earlier commit to run that commit's client. It
// prints "granted" once all callers are served, and again for each line on stdin. At the end of
// stdin it fails if the callers saw an anomaly.
func TestCompatCallers(t *testing.T) {
	callers := Call(t, strings.Fields(os.Getenv("COMPAT_SERVERS"))...)
	fmt.Println("granted")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		callers.AwaitGrants()
		fmt.Println("granted")
	}
	callers.Stop().wantFlawless(t)
}

// TestCompatDriver runs that commit's conformance driver, until the end of stdin.
func TestCompatDriver(*testing.T) { godriver.Main() }
