package bench

import (
	"fmt"
	"net"
	"os"
	"testing"

	"github.com/caddylock/caddylock/test/bench/internal/echo"
	"github.com/caddylock/caddylock/test/ports"
)

const roleEcho = "echo"

// serveEcho is the main function of the echo server's process.
func serveEcho() {
	listener, err := net.Listen("tcp", os.Getenv(addressVariable))
	if err == nil {
		err = echo.Serve(listener)
	}
	fmt.Fprintln(os.Stderr, "echo server:", err)
	os.Exit(1)
}

func startEcho(b *testing.B) *process {
	b.Helper()
	return startProcess(b, roleEcho, ports.Free(b))
}
