package proxy

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"
)

// conn joins a client to a node. Except for run, read and closeClient, its methods need the
// Network's mutex.
type conn struct {
	Label
	network *Network
	// socket is the client's connection beneath TLS.
	socket           net.Conn
	toNode, toClient *lane

	greeted, frozen bool
	// ended reports whether the client's end is closed, and isCut whether a fault closed it.
	ended, isCut bool
}

func newConn(n *Network, node int, client, server net.Conn, config *tls.Config) *conn {
	c := &conn{Label: Label{Node: node}, network: n, socket: client}
	if config != nil {
		client = tls.Server(client, config)
	}
	c.toNode, c.toClient = newLane(c, server), newLane(c, client)
	return c
}

func (c *conn) run() {
	var running sync.WaitGroup
	running.Go(c.toNode.deliver)
	running.Go(c.toClient.deliver)
	running.Go(func() { c.read(c.toClient.to, Sent, c.toNode, c.clientClosed) })
	running.Go(func() { c.read(c.toNode.to, Received, c.toClient, c.nodeClosed) })
	running.Wait()
	c.toNode.to.Close()
}

func (c *conn) read(from net.Conn, kind string, onward *lane, closed func(rest string, err error)) {
	lines := bufio.NewReader(from)
	for err := error(nil); err == nil; {
		var line string
		line, err = lines.ReadString('\n')
		if err == nil && kind == Sent && isHello(line) {
			line += takeQuestion(lines)
		}
		c.network.mu.Lock()
		switch {
		case c.isCut:
		case err != nil:
			closed(line, err)
		default:
			c.handle(kind, onward, line)
		}
		c.network.mu.Unlock()
	}
}

func (c *conn) handle(kind string, onward *lane, line string) {
	if words := strings.Fields(line); kind == Sent && isHello(line) && len(words) > 2 {
		c.Hello = words[2]
	}
	if action := c.network.Fault(c.record(kind, line)); action != nil {
		action(onward, line)
	} else {
		onward.push(chunk{data: line})
	}
}

var questionStart = regexp.MustCompile(`^K(#\d+)? 0 can `)

// takeQuestion returns the question about abilities, if it has arrived together with the hello. The two are
// one event, so a fault treats them alike, and no pattern for a renewal matches the question.
func takeQuestion(lines *bufio.Reader) string {
	if next, _ := lines.Peek(lines.Buffered()); !questionStart.Match(next) {
		return ""
	}
	question, _ := lines.ReadString('\n') // The next read gets the error too.
	return question
}

func isHello(line string) bool { return strings.HasPrefix(line, "H ") || strings.HasPrefix(line, "H#") }

func (c *conn) record(kind, line string) Event {
	line, _, _ = strings.Cut(line, "\n")
	e := Event{Label: c.Label, Kind: kind, Line: line, At: time.Now()}
	c.network.events = append(c.network.events, e)
	if c.frozen {
		kind += " (frozen)"
	}
	c.logf("%-8s %s", kind, e.Line)
	return e
}

func (c *conn) logf(format string, args ...any) {
	c.network.Logf("node %d conn %d  %s", c.Node, c.Conn, fmt.Sprintf(format, args...))
}

func (c *conn) clientClosed(rest string, err error) {
	if !c.ended {
		c.ended = true
		if !errors.Is(err, io.EOF) {
			c.logf("%v", err)
		}
		c.record(Disconnected, "")
	}
	// The client may have closed only its sending side, and still read replies.
	end := c.toNode.to.Close
	if tcp, ok := c.toNode.to.(*net.TCPConn); ok {
		end = tcp.CloseWrite
	}
	c.toNode.push(chunk{data: rest, end: end})
}

func (c *conn) nodeClosed(rest string, _ error) {
	if !c.ended {
		c.logf("closed by the node")
	}
	c.toClient.push(chunk{data: rest, end: c.closeClient})
}

func (c *conn) closeClient() error {
	c.network.mu.Lock()
	c.ended = true
	c.network.mu.Unlock()
	return c.toClient.to.Close()
}

func (c *conn) cut(closeClient func() error) {
	c.ended, c.isCut, c.frozen = true, true, false
	c.toNode.finish(c.toNode.to.Close)
	c.toClient.finish(closeClient)
}

// abort is a cut that also interrupts writes.
func (c *conn) abort() {
	c.cut(c.socket.Close)
	c.socket.Close()
	c.toNode.to.Close()
}

func (c *conn) thaw() {
	c.frozen = false
	for _, l := range []*lane{c.toNode, c.toClient} {
		kept := l.kept
		l.kept = nil
		for _, next := range kept {
			l.push(next)
		}
	}
}
