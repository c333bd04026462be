package handshake

import (
	"bytes"
	"encoding/binary"
)

// progress is what the first bytes of a connection show about its hello.
type progress uint8

const (
	incomplete progress = iota
	complete
	absent
)

const (
	// A TLS record begins with its type, two bytes of version and two of length.
	handshakeRecord  = "\x16"
	recordHeaderSize = 5

	// A PROXY header of version 1 is a line. One of version 2 has a fixed part that ends with the length of
	// the rest.
	proxy1Prefix     = "PROXY "
	proxy1MaxSize    = 107
	proxy2Prefix     = "\r\n\r\n\x00\r\nQUIT\n"
	proxy2HeaderSize = 16
)

// findHello tells whether the first bytes of a connection contain a whole record of a TLS handshake. It skips
// a PROXY header, because the handler for that may come after the guard. It validates nothing, and decides
// within 128 KiB.
func findHello(seen []byte) progress {
	start, p := skipProxyHeader(seen)
	if p != complete {
		return p
	}
	record := seen[start:]
	if !mayBeginWith(record, handshakeRecord) {
		return absent
	}
	_, p = frameSize(record, recordHeaderSize)
	return p
}

// skipProxyHeader returns the size of the PROXY header, which is 0 if there is none.
func skipProxyHeader(seen []byte) (size int, p progress) {
	switch {
	case mayBeginWith(seen, proxy2Prefix):
		return frameSize(seen, proxy2HeaderSize)
	case !mayBeginWith(seen, proxy1Prefix):
		return 0, complete
	}
	if end := bytes.IndexByte(seen, '\n'); end >= 0 {
		return end + 1, complete
	}
	if len(seen) >= proxy1MaxSize {
		return 0, absent
	}
	return 0, incomplete
}

// frameSize returns the size of a frame whose header ends with the length of its body.
func frameSize(seen []byte, headerSize int) (size int, p progress) {
	if len(seen) < headerSize {
		return 0, incomplete
	}
	size = headerSize + int(binary.BigEndian.Uint16(seen[headerSize-2:]))
	if len(seen) < size {
		return 0, incomplete
	}
	return size, complete
}

// mayBeginWith reports whether seen and prefix agree for as far as both reach.
func mayBeginWith(seen []byte, prefix string) bool {
	n := min(len(seen), len(prefix))
	return string(seen[:n]) == prefix[:n]
}
