package handshake

import (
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
		whole := header + hello
		for n := range len(whole) {
			if got := findHello([]byte(whole[:n])); got != incomplete {
				t.Errorf("%q: got %d, want incomplete", whole[:n], got)
			}
		}
		for _, seen := range []string{whole, whole + "more"} {
			if got := findHello([]byte(seen)); got != complete {
				t.Errorf("%q: got %d, want complete", seen, got)
			}
		}
	}
}

func TestOtherProtocolsHaveNoHello(t *testing.T) {
	for _, seen := range []string{
		"A", "P\n", "\r\nP\n", "GET / HTTP/1.1\r\n", "\x17\x03\x03\x00\x00", proxyLine + "A", proxyBinary + "A", proxyLine + proxyLine,
		"PROXY " + strings.Repeat("x", proxy1MaxSize),
	} {
		if got := findHello([]byte(seen)); got != absent {
			t.Errorf("%q: got %d, want absent", seen, got)
		}
	}
}
