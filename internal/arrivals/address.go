package arrivals

import "net"

// Address returns a client's address for display. The client of a Unix socket usually has none, so
// it gets the address that it connected to, such as unix//run/lock.sock.
func Address(conn net.Conn) string {
	remote := conn.RemoteAddr()
	if unix, ok := remote.(*net.UnixAddr); ok && (unix.Name == "" || unix.Name == "@") {
		return "unix/" + conn.LocalAddr().String()
	}
	return remote.String()
}
