// Package echo is the baseline of the benchmarks: a server that writes back what it reads, with one
// goroutine per connection. It shows what sockets alone cost an ordinary Go server.
package echo

import (
	"fmt"
	"net"
	"time"
)

// A connection's buffer starts small because there may be thousands that send little. It grows up
// to the most that the load generator sends at once.
const minBuffer, maxBuffer = 4 << 10, 64 << 10

// Serve echoes on every connection of the listener until Accept fails.
func Serve(listener net.Listener) error {
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go serveConn(conn)
	}
}

func serveConn(conn net.Conn) {
	defer conn.Close()
	buf := make([]byte, minBuffer)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		if _, err := conn.Write(buf[:n]); err != nil {
			return
		}
		if n == len(buf) && n < maxBuffer {
			buf = make([]byte, 2*n)
		}
	}
}

// ReadGrant returns a function for load.Config.ReadGrant that accepts an echoed acquire as a grant.
// It returns a fixed token that is as long as a real one.
func ReadGrant(lease time.Duration) func(text []byte) (token []byte, ok bool) {
	leaseAndWait, token := fmt.Sprintf("%d 0", lease/time.Second), []byte("1928545113132236801")
	return func(text []byte) ([]byte, bool) { return token, string(text) == leaseAndWait }
}
