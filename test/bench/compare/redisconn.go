package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"

	"github.com/tidwall/redcon"

	"github.com/caddylock/caddylock/internal/eventloop"
	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	// releaseScript is the release from Redis's documentation. It deletes the key if the value is
	// still the holder's.
	releaseScript = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`
	// queueScript creates the list for a contended key, with a single token in it.
	queueScript = `if redis.call("setnx",KEYS[1]..":made",1) == 1 then redis.call("rpush",KEYS[1],1) end return 1`
)

// The first byte of a line in redisConn.expected says which reply is due from Redis. Grants and
// releases use the letters of the lock protocol.
const (
	expectGrant    = byte(wire.KindGranted)
	expectRelease  = byte(wire.KindReleased)
	expectQueue    = 'q' // to queueScript
	expectStandbys = 'w' // to WAIT
)

// redisConn translates between the lock protocol and Redis commands, keeping batches intact. So
// Redis gets the same pipelines as caddylock, and the same code measures and checks its replies.
// The translation does not allocate.
type redisConn struct {
	net.Conn
	// queue reports whether the key is contended. Such a key is a list with one token, which BLPOP
	// takes and RPUSH returns.
	queue bool
	// standbys is the number of replicas that must acknowledge each batch.
	standbys int

	script    []byte // the hash of the loaded script
	wait      []byte // the command that waits for the standbys
	queueMade bool
	token     uint64 // of the last acquire
	request   wire.Request
	out       []byte
	scratch   []byte
	in        []byte
	unread    int    // in[:unread] is the start of a reply not yet complete
	expected  []byte // a line for each reply that is due, in the order of the commands
	answers   []byte // translated replies
	ready     int    // answers[:ready] may be read
}

// newRedisConn loads the script that the connection needs.
func newRedisConn(conn net.Conn, queue bool, standbys int) (*redisConn, error) {
	// Start at a random token, so that clients use different values.
	c := &redisConn{Conn: conn, queue: queue, standbys: standbys, in: make([]byte, 4<<10), token: 1<<62 + rand.Uint64N(1<<61)}
	if standbys > 0 {
		c.wait = command("WAIT", strconv.Itoa(standbys), "0")
	}
	script := releaseScript
	if queue {
		script = queueScript
	}
	if _, err := conn.Write(command("SCRIPT", "LOAD", script)); err != nil {
		return nil, err
	}
	n, err := conn.Read(c.in)
	if err != nil {
		return nil, err
	}
	_, reply := redcon.ReadNextRESP(c.in[:n])
	if reply.Type != redcon.Bulk {
		return nil, fmt.Errorf("unexpected reply to SCRIPT LOAD: %q", c.in[:n])
	}
	c.script = bytes.Clone(reply.Data)
	return c, nil
}

// Write translates and sends whole request lines.
func (c *redisConn) Write(lines []byte) (int, error) {
	c.out = c.out[:0]
	for line := range bytes.Lines(lines) {
		if err := wire.ParseRequest(line[:len(line)-1], &c.request); err != nil {
			return 0, err
		}
		c.translate(&c.request)
	}
	if c.standbys > 0 {
		c.out = append(c.out, c.wait...)
		c.expected = append(c.expected, expectStandbys, '\n')
	}
	if _, err := c.Conn.Write(c.out); err != nil {
		return 0, err
	}
	return len(lines), nil
}

func (c *redisConn) translate(r *wire.Request) {
	answer := wire.Reply{Kind: wire.KindReleased, Token: r.Token, Key: r.Key}
	if r.Op == wire.OpAcquire {
		c.token++
		answer.Kind, answer.Token = wire.KindGranted, c.token
	}
	switch {
	case c.queue && r.Op == wire.OpAcquire:
		c.makeQueue(r.Key)
		c.begin(3, "BLPOP", r.Key)
		c.out = redcon.AppendBulkString(c.out, "0")
	case c.queue:
		c.begin(3, "RPUSH", r.Key)
		c.appendNumber(r.Token + 1)
	case r.Op == wire.OpAcquire:
		c.begin(6, "SET", r.Key)
		c.appendNumber(c.token)
		c.out = redcon.AppendBulkString(c.out, "NX")
		c.out = redcon.AppendBulkString(c.out, "PX")
		c.appendNumber(uint64(r.Lease.Milliseconds()))
	default:
		c.evaluate(5, r.Key)
		c.appendNumber(r.Token)
	}
	c.expected = wire.AppendReply(c.expected, &answer)
}

// makeQueue creates the list before the connection's first BLPOP.
func (c *redisConn) makeQueue(key []byte) {
	if c.queueMade {
		return
	}
	c.queueMade = true
	c.evaluate(4, key)
	c.expected = append(c.expected, expectQueue, '\n')
}

// begin appends the start of a command. words includes the command's name.
func (c *redisConn) begin(words int, name string, firstArg []byte) {
	c.out = redcon.AppendArray(c.out, words)
	c.out = redcon.AppendBulkString(c.out, name)
	c.out = redcon.AppendBulk(c.out, firstArg)
}

func (c *redisConn) evaluate(words int, key []byte) {
	c.begin(words, "EVALSHA", c.script)
	c.out = redcon.AppendBulkString(c.out, "1")
	c.out = redcon.AppendBulk(c.out, key)
}

func (c *redisConn) appendNumber(n uint64) {
	c.scratch = strconv.AppendUint(c.scratch[:0], n, 10)
	c.out = redcon.AppendBulk(c.out, c.scratch)
}

func command(words ...string) []byte {
	out := redcon.AppendArray(nil, len(words))
	for _, word := range words {
		out = redcon.AppendBulkString(out, word)
	}
	return out
}

// Read returns translated replies.
func (c *redisConn) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil {
		n, err = c.readWith(c.Conn.Read, p)
	}
	return n, err
}

// readWith returns translated replies. If none is ready, it calls read once.
func (c *redisConn) readWith(read func([]byte) (int, error), p []byte) (int, error) {
	if c.ready == 0 {
		n, err := read(c.in[c.unread:])
		if err != nil {
			return 0, err
		}
		if err := c.parseReplies(c.in[:c.unread+n]); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.answers[:c.ready])
	c.answers = c.answers[:copy(c.answers, c.answers[n:])]
	c.ready -= n
	return n, nil
}

// loopedRedisConn is a redisConn that is served by an event loop.
type loopedRedisConn struct {
	*redisConn
	loop eventloop.Conn
}

func (c loopedRedisConn) Serve(ready func() (more bool)) { c.loop.Serve(ready) }

func (c loopedRedisConn) TryRead(p []byte) (int, error) { return c.readWith(c.loop.TryRead, p) }

// parseReplies matches Redis's replies with the expected ones.
func (c *redisConn) parseReplies(replies []byte) error {
	expected := c.expected
	for {
		n, reply := redcon.ReadNextRESP(replies)
		if n == 0 {
			break
		}
		end := bytes.IndexByte(expected, '\n') + 1
		if end == 0 {
			return fmt.Errorf("reply %q from Redis matches no command", reply.Raw)
		}
		if err := c.accept(reply, expected[:end]); err != nil {
			return err
		}
		replies, expected = replies[n:], expected[end:]
	}
	c.expected = c.expected[:copy(c.expected, expected)]
	c.unread = copy(c.in, replies)
	if c.unread == len(c.in) {
		return errors.New("reply from Redis is too long")
	}
	return nil
}

// accept checks and translates one reply. With standbys, the translation is not ready until the
// reply to WAIT arrives.
func (c *redisConn) accept(reply redcon.RESP, expected []byte) error {
	ok := false
	switch expected[0] {
	case expectGrant:
		expected, ok = c.granted(reply, expected)
	case expectRelease, expectQueue:
		ok = reply.Type == redcon.Integer && string(reply.Data) == "1"
	case expectStandbys:
		ok = reply.Type == redcon.Integer && reply.Int() >= int64(c.standbys)
	}
	if !ok {
		return fmt.Errorf("got %q from Redis, want the equivalent of %q", reply.Raw, expected)
	}
	if expected[0] == expectGrant || expected[0] == expectRelease {
		c.answers = append(c.answers, expected...)
	}
	if c.standbys == 0 || expected[0] == expectStandbys {
		c.ready = len(c.answers)
	}
	return nil
}

// granted returns the translated reply to an acquire. For a contended key, it has the token that
// BLPOP took from the list.
func (c *redisConn) granted(reply redcon.RESP, expected []byte) (answer []byte, ok bool) {
	if !c.queue {
		return expected, reply.Type == redcon.String
	}
	if reply.Type != redcon.Array || reply.Count != 2 {
		return expected, false
	}
	n, _ := redcon.ReadNextRESP(reply.Data)
	_, token := redcon.ReadNextRESP(reply.Data[n:])
	c.scratch = append(append(c.scratch[:0], expected[:len("A ")]...), token.Data...)
	c.scratch = append(c.scratch, expected[bytes.LastIndexByte(expected, ' '):]...)
	return c.scratch, true
}
