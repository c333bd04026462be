package main

import (
	"context"
	"crypto/tls"
	"net"
	"os"
	"os/exec"
)

// echoCommand is the first argument with which this program becomes the echo server.
const echoCommand = "serve-echo"

// echo writes back what it reads, with a goroutine for each connection. It shows what sockets alone
// cost an ordinary Go server.
var echo = &product{start: startEcho, connect: func(v *service, _ bool) (locker, error) {
	c, err := v.dial(v.addrs[0])
	return &lineLocker{conn: c, echoed: true, last: token(echoToken)}, err
}}

// echoToken makes the releases to the echo as long as real ones.
const echoToken = "1928545113132236801"

func startEcho(ctx context.Context, v *service) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	cmd := exec.Command(self, echoCommand, v.addrs[0])
	if c := v.certificate; c != nil {
		cmd.Args = append(cmd.Args, c.certFile, c.keyFile)
	}
	if err := v.run(cmd); err != nil {
		return err
	}
	return v.awaitReply(ctx, "P\n", "P")
}

// serveEcho takes an address, and for TLS the files of a certificate and its key.
func serveEcho(args []string) error {
	listener, err := net.Listen("tcp", args[0])
	if err != nil {
		return err
	}
	if len(args) == 3 {
		pair, err := tls.LoadX509KeyPair(args[1], args[2])
		if err != nil {
			return err
		}
		listener = tls.NewListener(listener, &tls.Config{Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS13})
	}
	for {
		socket, err := listener.Accept()
		if err != nil {
			return err
		}
		go echoOn(socket)
	}
}

// echoOn reads and writes by itself, because io.Copy would let the kernel splice the bytes.
func echoOn(socket net.Conn) {
	defer socket.Close()
	for buf := make([]byte, readBuffer); ; {
		n, err := socket.Read(buf)
		if err != nil {
			return
		}
		if _, err := socket.Write(buf[:n]); err != nil {
			return
		}
	}
}
