package handshake

import (
	"bytes"
	"encoding/binary"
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

// helloFinder finds the end of a connection's first record, if that belongs to a TLS handshake. It skips a
// PROXY header, because the handler for that may come after the guard. It validates nothing.
type helloFinder struct {
	// head has the first bytes until they include the record's header. A PROXY header limits it to about 64 KiB.
	head     []byte
	received int
	// end is the number of bytes up to the end of the record, or 0 while that is unknown.
	end int
	// done reports whether the record has ended, or there is none.
	done bool
}

// add takes the next bytes from the client. It returns true once, for the bytes that complete the hello.
func (f *helloFinder) add(data []byte) (completes bool) {
	if f.done {
		return false
	}
	f.received += len(data)
	if f.end == 0 {
		f.head = append(f.head, data...)
		f.readHead()
	}
	if f.end == 0 || f.received < f.end {
		return false
	}
	f.done = true
	return true
}

// readHead sets end or done, if the bytes so far decide that.
func (f *helloFinder) readHead() {
	start, known := proxyHeaderSize(f.head)
	if !known || len(f.head) < start {
		return
	}
	record := f.head[start:]
	if !mayBeginWith(record, handshakeRecord) {
		f.head, f.done = nil, true
	} else if size, known := frameSize(record, recordHeaderSize); known {
		f.head, f.end = nil, start+size
	}
}

// proxyHeaderSize returns the size of the PROXY header, which is 0 if there is none.
func proxyHeaderSize(head []byte) (size int, known bool) {
	switch {
	case mayBeginWith(head, proxy2Prefix):
		return frameSize(head, proxy2HeaderSize)
	case mayBeginWith(head, proxy1Prefix):
		size = bytes.IndexByte(head, '\n') + 1
		return size, size > 0 || len(head) >= proxy1MaxSize
	}
	return 0, true
}

// frameSize returns the size of a frame whose header ends with the length of its body.
func frameSize(head []byte, headerSize int) (size int, known bool) {
	if len(head) < headerSize {
		return 0, false
	}
	return headerSize + int(binary.BigEndian.Uint16(head[headerSize-2:])), true
}

// mayBeginWith reports whether head and prefix agree for as far as both reach.
func mayBeginWith(head []byte, prefix string) bool {
	n := min(len(head), len(prefix))
	return string(head[:n]) == prefix[:n]
}
