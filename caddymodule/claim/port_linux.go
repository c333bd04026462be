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

// lockOut keeps other processes from making claims until unlock is called.
func lockOut() (unlock func(), err error) {
	const (
		name     = prefix + "claiming"
		patience = 5 * time.Second
	)
	for start := time.Now(); ; time.Sleep(time.Millisecond) {
		socket, err := net.Listen("unix", name)
		if err == nil {
			return func() { _ = socket.Close() }, nil
		}
		if !errors.Is(err, syscall.EADDRINUSE) {
			return nil, fmt.Errorf("claiming the addresses of the lock server: %w", err)
		}
		pid, shares := sharer(name)
		if time.Since(start) < patience && (shares || pid == 0) {
			continue
		}
		if shares {
			return nil, fmt.Errorf("claiming the addresses of the lock server: process %d has blocked all claims for %s; stop it and try again", pid, patience)
		}
		// Another user has the name, and must not be able to keep this process from starting.
		return func() {}, nil
	}
}

// claimPort claims a TCP address by listening at an abstract Unix socket.
func (p place) claimPort() (end func(), err error) {
	// p is there for a system whose list of sockets cannot be read.
	for _, other := range append(claimed(), p) {
		if held[other] != nil || !p.overlaps(other) {
			continue
		}
		if pid, shares := sharer(prefix + other.name()); shares {
			return nil, &TakenError{Address: p.String(), Other: other.String(), PID: pid}
		}
	}
	socket, err := net.Listen("unix", prefix+p.name())
	if errors.Is(err, syscall.EADDRINUSE) {
		// Another user has the name. The system does not let both have the port.
		return func() {}, nil
	}
	if err != nil {
		return nil, fmt.Errorf("claiming %s: %w", p, err)
	}
	go drain(socket)
	return func() { _ = socket.Close() }, nil
}

// drain closes the connections of processes that ask who has the claim.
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
func claimed() (places []place) {
	sockets, err := os.ReadFile("/proc/self/net/unix")
	if err != nil {
		return nil
	}
	for line := range strings.Lines(string(sockets)) {
		if _, name, ok := strings.Cut(strings.TrimSpace(line), prefix); ok {
			if p, ok := parseName(name); ok {
				places = append(places, p)
			}
		}
	}
	return places
}

// sharer returns the process that listens at an abstract socket, and reports whether it can
// share a port with this one: the system lets only processes of one user do that. The
// process is 0 if there is none, or if it is in another container.
func sharer(name string) (pid int, shares bool) {
	conn, err := net.Dial("unix", name)
	if err != nil {
		return 0, errors.Is(err, syscall.EAGAIN) // Others have dialled it too often to tell.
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
