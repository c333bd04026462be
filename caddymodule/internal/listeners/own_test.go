package listeners

import (
	"net"
	"net/netip"
	"testing"
)

// dialled is a connection that has only its addresses.
type dialled struct {
	net.Conn
	from, to string
}

func (d dialled) LocalAddr() net.Addr {
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(netip.MustParseAddr(d.from), 50000))
}

func (d dialled) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(netip.MustParseAddrPort(d.to)) }

func TestIsOwnTellsThisProcessFromOtherListeners(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		listen, from, to string
		want             bool
	}{
		{":7301", "10.0.0.1", "10.0.0.1:7301", true},
		{":7301", "127.0.0.1", "127.0.0.2:7301", true},
		{"[::]:7300-7302", "::1", "[::1]:7301", true},
		{"127.0.0.2:7301", "127.0.0.1", "127.0.0.2:7301", true},
		{":7301", "10.0.0.1", "10.0.0.2:7301", false},
		{":7301", "10.0.0.1", "10.0.0.1:7302", false},
		{"127.0.0.1:7301", "127.0.0.1", "127.0.0.2:7301", false},
		{"127.0.0.1:7301", "10.0.0.1", "10.0.0.1:7301", false},
		{"udp/:7301", "127.0.0.1", "127.0.0.1:7301", false},
	} {
		servers := []Server{{Listen: parseListen([]string{c.listen})}}
		if got := IsOwn(t.Context(), dialled{from: c.from, to: c.to}, servers); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
