package caddymodule

import (
	"fmt"
	"net"
	"os"
	"strconv"

	"golang.org/x/sys/unix"
)

// checkAllRead returns an error unless the server, which runs in this process, has read all that was
// sent on conn. It asks the two sockets, because on a busy machine reading /proc/net/tcp can take
// longer than the server waits for the next bytes.
func checkAllRead(conn net.Conn) error {
	client := conn.LocalAddr().(*net.TCPAddr).Port
	server := conn.RemoteAddr().(*net.TCPAddr).Port
	unacknowledged, err := queuedBytes(client, server, unix.SIOCOUTQ)
	if err != nil {
		return err
	}
	unread, err := queuedBytes(server, client, unix.SIOCINQ)
	if err != nil {
		return err
	}
	if unacknowledged+unread > 0 {
		return fmt.Errorf("%d bytes are unacknowledged, and the server has not read %d", unacknowledged, unread)
	}
	return nil
}

// queuedBytes returns the length of a queue of this process's socket between two ports.
func queuedBytes(local, remote int, queue uint) (int, error) {
	fd, err := socketBetween(local, remote)
	if err != nil {
		return 0, err
	}
	return unix.IoctlGetInt(fd, queue)
}

// socketBetween returns the descriptor of this process's socket between two ports.
func socketBetween(local, remote int) (int, error) {
	entries, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0, err
	}
	for _, entry := range entries {
		fd, _ := strconv.Atoi(entry.Name())
		if socketPort(unix.Getsockname(fd)) == local && socketPort(unix.Getpeername(fd)) == remote {
			return fd, nil
		}
	}
	return 0, fmt.Errorf("this process has no socket from port %d to port %d", local, remote)
}

// socketPort returns the port of an IP address, and 0 for any other result of a lookup.
func socketPort(addr unix.Sockaddr, _ error) int {
	switch addr := addr.(type) {
	case *unix.SockaddrInet4:
		return addr.Port
	case *unix.SockaddrInet6:
		return addr.Port
	}
	return 0
}
