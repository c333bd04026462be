package claim

import (
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// prefix begins the names of the abstract sockets.
const prefix = "@caddylock/"

// lockClaims keeps other processes from making claims until unlock is called.
func lockClaims() (unlock func(), err error) {
	const (
		name    = prefix + "claiming"
		timeout = 5 * time.Second
	)
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		socket, err := net.Listen("unix", name)
		if err == nil {
			return func() { _ = socket.Close() }, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return nil, fmt.Errorf("claiming the addresses of the lock server: %w", err)
		}
		pid, sameUser := socketOwner(name)
		if time.Since(start) < timeout && (sameUser || pid == 0) {
			continue
		}
		if sameUser {
			return nil, fmt.Errorf("claiming the addresses of the lock server: process %d has blocked all claims for %s; stop it and try again", pid, timeout)
		}
		// Another user has the name, and must not be able to keep this process from starting.
		return func() {}, nil
	}
}

// claimPort claims a TCP address by listening at an abstract Unix socket.
func (ep endpoint) claimPort() (release func(), err error) {
	// Include ep in case the system's socket list is unreadable.
	for _, other := range append(claimed(), ep) {
		if held[other] != nil || !ep.overlaps(other) {
			continue
		}
		if pid, sameUser := socketOwner(prefix + other.name()); sameUser {
			return nil, &TakenError{Address: ep.String(), Other: other.String(), PID: pid}
		}
	}
	socket, err := net.Listen("unix", prefix+ep.name())
	if errors.Is(err, syscall.EADDRINUSE) {
		// Another user has the name. The kernel does not let two users share the port anyway.
		return func() {}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("claiming %s: %w", ep, err)
	}
	go drain(socket)
	return func() { _ = socket.Close() }, nil
}

// drain accepts and closes the connections that other processes make in socketOwner.
func drain(socket net.Listener) {
	for {
		conn, err := socket.Accept()
		if err != nil {
			return
		}
		_ = conn.Close()
	}
}

// claimed returns the TCP addresses that processes of this network namespace have claimed.
//
// Reliance: /proc/self/net/unix lists abstract sockets by name. Caddy lets two processes share a port, so a
// node has to find the claims of the others. See TestAddressBelongsToOneProcess.
func claimed() (endpoints []endpoint) {
	sockets, err := os.ReadFile("/proc/self/net/unix")
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(sockets)) {
		if _, name, ok := strings.Cut(strings.TrimSpace(line), prefix); ok {
			if ep, ok := parseName(name); ok {
				endpoints = append(endpoints, ep)
			}
		}
	}
	return endpoints
}

// socketOwner returns the process that listens at an abstract socket. sameUser reports whether it
// may belong to this user, and so could share a port with this process. pid is 0 if there is no
// such process or it is in another container.
func socketOwner(name string) (pid int, sameUser bool) {
	conn, err := net.Dial("unix", name)
	if err != nil {
		return 0, errors.Is(err, syscall.EAGAIN) // With a full backlog, assume the same user.
	}
	defer func() { _ = conn.Close() }()
	raw, err := conn.(*net.UnixConn).SyscallConn()
	if err != nil {
		return 0, true
	}
	var peer *unix.Ucred
	err = raw.Control(func(fd uintptr) { peer, _ = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED) })
	if err != nil || peer == nil {
		return 0, true
	}
	return int(peer.Pid), int(peer.Uid) == os.Geteuid()
}
