// Package environ keeps the settings of the user's shell away from the tests. It uses the standard
// library only, because the client's tests import it.
package environ

import (
	"cmp"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"syscall"
)

// withheld matches the variables that configure a client or a server. They could lead a test to the
// user's own servers. Caddy reports to systemd at NOTIFY_SOCKET.
var withheld = regexp.MustCompile(`^(LOCK_|CADDY_|OTEL_|NOTIFY_SOCKET$)`)

// loopback lists the hosts of the tests' servers. Unlike Go, curl and Python would ask a proxy for them.
const loopback = "localhost,127.0.0.1,::1"

var once sync.Once

// Isolate removes the variables of caddylock and Caddy from this process, and so from its children. A
// proxy stays for downloads, but gets no requests for the loopback.
//
// TestMain calls it before the tests, but not where the test binary plays a server or a client. Only
// the first call has an effect, so TestMain may then set variables of its own.
func Isolate() { once.Do(isolate) }

func isolate() {
	for _, entry := range os.Environ() {
		name, _, _ := strings.Cut(entry, "=")
		if withheld.MatchString(name) {
			_ = os.Unsetenv(name)
		}
	}

	direct := cmp.Or(os.Getenv("no_proxy"), os.Getenv("NO_PROXY"))
	if direct != "*" { // The wildcard counts only if it stands alone.
		direct = strings.TrimPrefix(direct+","+loopback, ",")
	}
	_ = os.Setenv("no_proxy", direct)
	_ = os.Setenv("NO_PROXY", direct)
}

// RestoreSignalsForChildren makes child processes start with the default action for SIGINT and
// SIGHUP, even if the tests run in the background or under nohup. An ignored signal stays ignored
// across exec, but a caught one is reset.
func RestoreSignalsForChildren() {
	for _, sig := range []os.Signal{syscall.SIGINT, syscall.SIGHUP} {
		if signal.Ignored(sig) {
			signal.Notify(make(chan os.Signal, 1), sig)
		}
	}
}
