package main

import (
	"context"
	"crypto/tls"
	"net"
)

// serveEcho is what this program does as the limit: it writes back what it reads, the least
// that any server in Go does for a line. Its arguments are the address and, for TLS, the
// files of a certificate and its key.
func serveEcho(args []string) error {
	listener, err := net.Listen("tcp", args[0])
	if err != nil {
		return err
	}
	if len(args) > 1 {
		cert, err := tls.LoadX509KeyPair(args[1], args[2])
		if err != nil {
			return err
		}
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{cert}})
	}
	for {
		conn, err := listener.Accept()
		if err != nil {
			return err
		}
		go echo(conn)
	}
}

// mostSent is how many bytes a lane sends at once, at most.
const mostSent = 64 << 10

func echo(conn net.Conn) {
	defer conn.Close()
	buf := make([]byte, 4<<10)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		if _, err := conn.Write(buf[:n]); err != nil {
			return
		}
		// There may be thousands of connections, and most send little.
		if n == len(buf) && n < mostSent {
			buf = make([]byte, 2*n)
		}
	}
}

func startEcho(ctx context.Context, s *service) error {
	addrs, err := freeAddrs(1)
	if err != nil {
		return err
	}
	args := addrs
	if s.identity != nil {
		args = append(args, s.identity.certFile, s.identity.keyFile)
	}
	if err := s.runSelf(roleEcho, nil, args...); err != nil {
		return err
	}
	s.readGrant = readEcho
	s.dial = s.speaks(addrs[0], "Q ready", "Q ready")
	return s.awaitDial(ctx)
}

// echoToken is what lanes release on the echo: of the length of a real token.
var echoToken = []byte("1928545113132236801")

// readEcho takes the lease and the wait that come back for a grant.
func readEcho(text []byte) (token []byte, ok bool) { return echoToken, string(text) == "600 0" }
