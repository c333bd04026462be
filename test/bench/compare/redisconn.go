package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"

	"github.com/tidwall/redcon"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication/eventloop"
)

const (
	// releaseScript is what Redis's documentation has for locks: it deletes the key if its
	// value is still the holder's.
	releaseScript = `if redis.call("get",KEYS[1]) == ARGV[1] then return redis.call("del",KEYS[1]) else return 0 end`
	// queueScript makes the list of a contended key, with its only token.
	queueScript = `if redis.call("setnx",KEYS[1]..":made",1) == 1 then redis.call("rpush",KEYS[1],1) end return 1`
)

// What Redis is to reply, by the first letter of the line in redisConn.expected. The letters
// of answers to the lane are those of the protocol.
const (
	expectGrant    = byte(wire.KindGranted)
	expectRelease  = byte(wire.KindReleased)
	expectQueue    = 'q' // to queueScript
	expectStandbys = 'w' // to WAIT
)

// redisConn lets a load.Lane talk to Redis. It sends what the lane writes as Redis's
// commands, as many at once, and the lane reads the replies as a lock server would have
// spelled them: so Redis gets the same pipelines, and its replies are measured and checked
// by the same code. Nothing that is done for a request allocates.
type redisConn struct {
	net.Conn
	// queue says that clients wait for a key: it is a list with one token, which BLPOP takes
	// and RPUSH gives back.
	queue bool
	// standbys is how many must know of everything before it is answered.
	standbys int

	script    []byte // the hash of the one that is needed
	wait      []byte // the command that waits for the standbys
	queueMade bool
	token     uint64 // of the last acquire
	request   wire.Request
	out       []byte
	scratch   []byte
	in        []byte
	unread    int    // in[:unread] is the start of a reply not yet complete
	expected  []byte // a line for each reply that is due, in the order of the commands
	answers   []byte // for the lane
	sure      int    // answers[:sure] may be read
}

// newRedisConn makes a connection ready for a lane.
func newRedisConn(conn net.Conn, queue bool, standbys int) (*redisConn, error) {
	// The values of other clients have to differ.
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
		return nil, fmt.Errorf("the answer to SCRIPT LOAD is %q", c.in[:n])
	}
	c.script = bytes.Clone(reply.Data)
	return c, nil
}

// Write sends the lane's lines.
func (c *redisConn) Write(lines []byte) (int, error) {
	c.out = c.out[:0]
	for line := range bytes.Lines(lines) {
		if err := wire.ParseRequest(line[:len(line)-1], &c.request); err != nil {
			return 0, err
		}
		c.ask(&c.request)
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

func (c *redisConn) ask(r *wire.Request) {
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

// makeQueue sees to it that the list is there, before the first BLPOP.
func (c *redisConn) makeQueue(key []byte) {
	if c.queueMade {
		return
	}
	c.queueMade = true
	c.evaluate(4, key)
	c.expected = append(c.expected, expectQueue, '\n')
}

// begin appends the start of a command that has so many words, its name among them.
func (c *redisConn) begin(words int, name string, key []byte) {
	c.out = redcon.AppendArray(c.out, words)
	c.out = redcon.AppendBulkString(c.out, name)
	c.out = redcon.AppendBulk(c.out, key)
}

func (c *redisConn) evaluate(words int, key []byte) {
	c.out = redcon.AppendArray(c.out, words)
	c.out = redcon.AppendBulkString(c.out, "EVALSHA")
	c.out = redcon.AppendBulk(c.out, c.script)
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

// Read gives the lane the answers that have come.
func (c *redisConn) Read(p []byte) (n int, err error) {
	for n == 0 && err == nil {
		n, err = c.readBy(c.Conn.Read, p)
	}
	return n, err
}

// readBy reads once, if there is no answer yet.
func (c *redisConn) readBy(read func([]byte) (int, error), p []byte) (int, error) {
	if c.sure == 0 {
		n, err := read(c.in[c.unread:])
		if err != nil {
			return 0, err
		}
		if err := c.take(c.in[:c.unread+n]); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.answers[:c.sure])
	c.answers = c.answers[:copy(c.answers, c.answers[n:])]
	c.sure -= n
	return n, nil
}

// loopedRedisConn is one whose lane runs in an event loop.
type loopedRedisConn struct {
	*redisConn
	loop eventloop.Conn
}

func (c loopedRedisConn) Serve(ready func() (more bool)) { c.loop.Serve(ready) }

func (c loopedRedisConn) TryRead(p []byte) (int, error) { return c.readBy(c.loop.TryRead, p) }

// take holds replies against what is expected.
func (c *redisConn) take(replies []byte) error {
	expected := c.expected
	for {
		n, reply := redcon.ReadNextRESP(replies)
		if n == 0 {
			break
		}
		end := bytes.IndexByte(expected, '\n') + 1
		if end == 0 {
			return fmt.Errorf("the reply %q of Redis answers nothing", reply.Raw)
		}
		if err := c.accept(reply, expected[:end]); err != nil {
			return err
		}
		replies, expected = replies[n:], expected[end:]
	}
	c.expected = c.expected[:copy(c.expected, expected)]
	c.unread = copy(c.in, replies)
	if c.unread == len(c.in) {
		return errors.New("the reply of Redis is too long")
	}
	return nil
}

// accept takes one reply. What is not sure until the standbys know waits for them.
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
		return fmt.Errorf("the reply %q of Redis does not lead to %q", reply.Raw, expected)
	}
	if expected[0] == expectGrant || expected[0] == expectRelease {
		c.answers = append(c.answers, expected...)
	}
	if c.standbys == 0 || expected[0] == expectStandbys {
		c.sure = len(c.answers)
	}
	return nil
}

// granted returns the answer to an acquire. The token of a contended key is the one that
// BLPOP took from its list.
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
