package handshake

import (
	"slices"
	"strings"
	"testing"
)

var hello = "\x16\x03\x01\x01\x02" + strings.Repeat("h", 0x102)

const (
	proxyLine   = "PROXY TCP4 192.0.2.1 192.0.2.2 40000 7301\r\n"
	proxyBinary = "\r\n\r\n\x00\r\nQUIT\n\x21\x11\x00\x0c\xc0\x00\x02\x01\xc0\x00\x02\x02\x9c\x40\x1c\x85"
)

func TestHelloIsCompleteWithItsLastByte(t *testing.T) {
	for _, header := range []string{"", proxyLine, proxyBinary} {
		whole := []byte(header + hello)
		var bytewise helloFinder
		for n := range len(whole) {
			if got, want := bytewise.add(whole[n:n+1]), n == len(whole)-1; got != want {
				t.Errorf("header %q, byte %d: completes = %t, want %t", header, n, got, want)
			}
			var f helloFinder
			if f.add(whole[:n]) || !f.add(slices.Concat(whole[n:], []byte("more"))) || f.add(whole) {
				t.Errorf("header %q, split at %d: want only the second part to complete the hello", header, n)
			}
		}
	}
}

func TestOtherProtocolsHaveNoHello(t *testing.T) {
	for _, first := range []string{
		"A", "P\n", "\r\nP\n", "GET / HTTP/1.1\r\n", "\x17\x03\x03\x00\x00", proxyLine + "A", proxyBinary + "A", proxyLine + proxyLine,
		"PROXY " + strings.Repeat("x", proxy1MaxSize),
	} {
		var f helloFinder
		if f.add([]byte(first)) || f.add([]byte(hello)) || f.head != nil {
			t.Errorf("%q: found a hello, or kept %d bytes", first, len(f.head))
		}
	}
}
