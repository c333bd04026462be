package main

import (
	"bufio"
	"fmt"
	"net"
	"strings"
	"time"
)

// load is one thing to count. Its unit is a pair of acquire and release, or a handover.
type load struct {
	name string
	// mode is the subject's argument for its nodes.
	mode string
	// warmUp and window are numbers of units.
	warmUp, window int
	// drive returns a function that sends a number of units. If it is nil, the Go client sends them,
	// and is counted instead of the node.
	drive func(d *driver) func(units int)
}

// manyKeys makes every acquire insert a key that the table has forgotten.
const manyKeys = 32768

// lease is the longest one, in seconds, whose reply does not wait for the disk with journal on. The benchmarks have
// longer ones.
const lease = "60"

var loads = []load{
	{"pair", "on", 100, 4, pairs(1, 1)},
	{"pair at depth 64", "on", manyKeys, 64, pairs(64, manyKeys)},
	{"handover", "on", 100, 4, handovers},
	{"pair with fsync", "fsync", 100, 4, pairs(1, 1)},
	{"pair with sync", "sync", 100, 4, pairs(1, 1)},
	{"pair with quorum", "quorum", 20, 2, pairs(1, 1)},
	{"pair in the Go client", "on", 200, 64, nil},
}

// pairs acquires depth keys in one write, and releases them in the next. It takes the keys in
// rotation.
func pairs(depth, keys int) func(*driver) func(int) {
	return func(d *driver) func(int) {
		c, next := d.connect(), 0
		return func(units int) {
			for range units / depth {
				for range depth {
					c.request("A", fmt.Sprintf("%s 0 orders/%05d", lease, next%keys))
					next++
				}
				c.flush()
				for range depth {
					c.request("R", c.expect("A"))
				}
				c.flush()
				for range depth {
					c.expect("R")
				}
			}
		}
	}
}

// handovers passes one key between two clients. The holder releases it and queues again in one
// write, so the other client always finds a waiter.
func handovers(d *driver) func(int) {
	const acquire = lease + " 0 orders/42"
	holder, waiter := d.connect(), d.connect()
	holder.request("A", acquire)
	holder.flush()
	grant := holder.expect("A")
	waiter.request("A", acquire)
	waiter.request("Q", "orders/42")
	waiter.flush()
	waiter.expect("Q")
	return func(units int) {
		for range units {
			holder.request("R", grant)
			holder.request("A", acquire)
			holder.flush()
			holder.expect("R")
			grant = waiter.expect("A")
			holder, waiter = waiter, holder
		}
	}
}

// driver has the connections of a load. After the first error, they do nothing.
type driver struct {
	addr  string
	conns []net.Conn
	err   error
}

// conn is a client that names itself and tags its requests, like the libraries.
type conn struct {
	*driver
	socket   net.Conn
	replies  *bufio.Reader
	requests []byte
	tag      int
}

func (d *driver) connect() *conn {
	c := &conn{driver: d, tag: 1e9} // All tags have the same length.
	if d.err == nil {
		c.socket, d.err = net.Dial("tcp", d.addr)
	}
	if d.err != nil {
		return c
	}
	d.conns, c.replies = append(d.conns, c.socket), bufio.NewReader(c.socket)
	d.err = c.socket.SetDeadline(time.Now().Add(maxRun))
	c.request("H", fmt.Sprintf("counted-client-%d 1", len(d.conns)))
	c.flush()
	c.expect("H")
	return c
}

func (d *driver) close() {
	for _, socket := range d.conns {
		_ = socket.Close()
	}
}

func (c *conn) request(op, fields string) {
	c.tag++
	c.requests = fmt.Appendf(c.requests, "%s#%d %s\n", op, c.tag, fields)
}

func (c *conn) flush() {
	if c.err == nil {
		_, c.err = c.socket.Write(c.requests)
	}
	c.requests = c.requests[:0]
}

// expect reads a reply, and returns the fields after its op.
func (c *conn) expect(op string) (fields string) {
	if c.err != nil {
		return ""
	}
	var line string
	if line, c.err = c.replies.ReadString('\n'); c.err == nil && !strings.HasPrefix(line, op+"#") {
		c.err = fmt.Errorf("got the reply %q, want %s", line, op)
	}
	_, fields, _ = strings.Cut(strings.TrimSuffix(line, "\n"), " ")
	return fields
}
