package main

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"time"
)

// readBuffer holds the replies to a batch of 64.
const readBuffer = 16 << 10

// conn is a blocking connection for a protocol of lines.
type conn struct {
	net.Conn
	in  *bufio.Reader
	out []byte // a buffer for requests
	// renewed is when the deadline was last moved.
	renewed time.Time
}

func newConn(socket net.Conn) *conn {
	return &conn{Conn: socket, in: bufio.NewReaderSize(socket, readBuffer)}
}

// send writes requests, whose replies must then arrive within patience. It moves the deadline only
// once a second, because that costs more than reading the clock.
func (c *conn) send(requests []byte) error {
	if time.Since(c.renewed) > time.Second {
		c.renewed = time.Now()
		_ = c.SetDeadline(c.renewed.Add(patience)) // If the socket is closed, Write says so.
	}
	_, err := c.Write(requests)
	return err
}

// expect reads exactly the given lines.
func (c *conn) expect(lines []byte) error {
	for len(lines) > 0 {
		line, err := c.in.ReadSlice('\n')
		if err != nil {
			return err
		}
		if !bytes.HasPrefix(lines, line) {
			return fmt.Errorf("got %q, want %q", line, lines[:bytes.IndexByte(lines, '\n')+1])
		}
		lines = lines[len(line):]
	}
	return nil
}

// ask sends a request, and reads a line that must begin with want.
func (c *conn) ask(request, want string) error {
	if err := c.send([]byte(request)); err != nil {
		return err
	}
	line, err := c.in.ReadSlice('\n')
	if err == nil && !bytes.HasPrefix(line, []byte(want)) {
		err = fmt.Errorf("got %q, want %q", line, want)
	}
	return err
}
