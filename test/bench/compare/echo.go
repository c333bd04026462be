package main

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/caddylock/caddylock/test/bench/internal/echo"
)

// serveEcho is the main function of the echo server's process. Its arguments are the address and,
// for TLS, the certificate and key files.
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
	return echo.Serve(listener)
}

func startEcho(ctx context.Context, s *service) error {
	addrs, err := freeAddrs(1)
	if err != nil {
		return err
	}
	args := addrs
	if s.certificate != nil {
		args = append(args, s.certificate.certFile, s.certificate.keyFile)
	}
	if err := s.runSelf(roleEcho, nil, args...); err != nil {
		return err
	}
	s.readGrant = echo.ReadGrant(lease)
	s.dial = s.checkedDialer(addrs[0], "Q ready", "Q ready")
	return s.awaitDial(ctx)
}
