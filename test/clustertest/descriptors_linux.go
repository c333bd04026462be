package clustertest

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
	"syscall"
)

// openDescriptors returns the files and stream sockets of this process. A socket counts once,
// because Caddy duplicates the descriptors of Unix listeners.
func openDescriptors() map[string]descriptor {
	const dir = "/proc/self/fd/"
	open := make(map[string]descriptor)
	entries, _ := os.ReadDir(dir)
	for _, entry := range entries {
		target, _ := os.Readlink(dir + entry.Name())
		fd, _ := strconv.Atoi(entry.Name())
		switch {
		case strings.HasPrefix(target, "/"):
			open[entry.Name()+target] = descriptor{name: target}
		case socketOption(fd, syscall.SO_TYPE) != syscall.SOCK_STREAM:
		case socketOption(fd, syscall.SO_ACCEPTCONN) == 1:
			open[target] = descriptor{name: "the listener at " + addressText(syscall.Getsockname(fd))}
		default:
			name := addressText(syscall.Getsockname(fd)) + " to " + addressText(syscall.Getpeername(fd))
			open[target] = descriptor{name: name, connected: true}
		}
	}
	return open
}

// socketOption returns 0 if fd is not a socket.
func socketOption(fd, option int) int {
	value, _ := syscall.GetsockoptInt(fd, syscall.SOL_SOCKET, option)
	return value
}

func addressText(addr syscall.Sockaddr, err error) string {
	switch a := addr.(type) {
	case *syscall.SockaddrInet4:
		return fmt.Sprint(&net.TCPAddr{IP: a.Addr[:], Port: a.Port})
	case *syscall.SockaddrInet6:
		return fmt.Sprint(&net.TCPAddr{IP: a.Addr[:], Port: a.Port})
	case *syscall.SockaddrUnix:
		return a.Name
	}
	return fmt.Sprintf("(%v)", err)
}
