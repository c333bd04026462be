package handshake

import (
	"errors"
	"net"
	"runtime"
	"sync/atomic"
	"time"
)

// maxTurn ends the turn of a handshake that waits for something, such as a certificate that Caddy is still
// fetching. It is about what a slow answer takes to compute, so such a handshake delays the others no more
// than any other. An answer that needs longer goes on without its turn. With a key as slow as RSA-4096, several
// can then share a core.
const maxTurn = 2 * time.Millisecond

// Conn is a server's connection whose hello waits for a turn. The turn ends at the next write or read.
//
// One goroutine may read while another one writes. Only the reader may call the other methods of this type.
type Conn struct {
	net.Conn
	queue *Queue

	hello helloFinder
	// waited reports whether the hello found no room for its turn.
	waited bool
	// ahead delivers the byte that follows the hello. It is nil unless a read of that byte is outstanding.
	ahead chan byteRead
	// err is why the hello has left the queue. Every later read fails with it, because the hello is lost.
	err error

	turn atomic.Pointer[limitedTurn]
}

type byteRead struct {
	data []byte
	err  error
}

type limitedTurn struct {
	*Turn
	limit *time.Timer
}

// Pace returns a connection whose hello waits in q. The caller must call EndTurn when it is done with it.
func (q *Queue) Pace(conn net.Conn) *Conn { return &Conn{Conn: conn, queue: q} }

// Read blocks at the end of the hello until the turn begins.
func (c *Conn) Read(p []byte) (int, error) {
	c.EndTurn()
	switch {
	case c.err != nil:
		return 0, c.err
	case c.ahead != nil && len(p) > 0:
		next := <-c.ahead
		c.ahead = nil
		return copy(p, next.data), next.err
	}

	n, err := c.Conn.Read(p)
	if err != nil {
		return n, err
	}
	if err := c.Observe(p[:n]); err != nil {
		return 0, err
	}
	return n, nil
}

// Observe treats data as the next bytes from the client, and blocks as Read does. Call it with any bytes that
// were read before Pace.
func (c *Conn) Observe(data []byte) error {
	if c.hello.add(data) {
		c.err = c.takeTurn()
	}
	return c.err
}

func (c *Conn) takeTurn() error {
	turn, begun := c.queue.Join()
	if begun {
		// A handshake that never blocks would end its turn before the next one even ran. The rush would then wait
		// in Go's scheduler, oldest first and ahead of the open connections. So let the others reach the queue.
		//
		// A hello that has waited does not yield. That would answer the open connections sooner, but a large rush
		// then spends the processor on reading new hellos, and takes longer to end.
		runtime.Gosched()
	} else if err := c.await(turn); err != nil {
		turn.End()
		return err
	}
	c.turn.Store(&limitedTurn{turn, time.AfterFunc(maxTurn, turn.End)})
	return nil
}

// await waits until the turn begins or the connection fails. A client is silent between its hello and the answer,
// so a read notices on any system that it has left. That read also ends at the deadline, and at an eviction.
func (c *Conn) await(turn *Turn) error {
	c.waited = true
	ahead := make(chan byteRead, 1)
	c.ahead = ahead
	go func() {
		data := make([]byte, 1)
		n, err := c.Conn.Read(data)
		ahead <- byteRead{data[:n], err}
	}()

	select {
	case <-turn.begun:
		return nil
	case next := <-ahead:
		// A client that sends more, such as the rest of a hello of several records, goes on without a turn.
		// Nothing would end its wait otherwise.
		turn.End()
		ahead <- next
		return next.err
	}
}

// Write ends the turn first, because the client may be slow to read.
func (c *Conn) Write(p []byte) (int, error) {
	c.EndTurn()
	return c.Conn.Write(p)
}

// EndTurn ends the turn, if the connection has one.
func (c *Conn) EndTurn() {
	if t := c.turn.Swap(nil); t != nil {
		t.limit.Stop()
		t.End()
	}
}

// CloseWrite closes the sending side, if the original connection can do that.
func (c *Conn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Finish records that the handshake is over, if there was one. It returns the connection to use from now on,
// which is the original one unless a read of it is still outstanding. late reports whether a handshake has gone
// on after a wait for its turn.
func (c *Conn) Finish() (conn net.Conn, late bool) {
	c.EndTurn()
	c.hello = helloFinder{done: true}
	if c.ahead != nil {
		return c, false
	}
	return c.Conn, c.waited
}
