//go:build unix

package conformance

import (
	"bufio"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

// rivalPingInterval keeps the rival's waiters alive under a short client-timeout.
const rivalPingInterval = 250 * time.Millisecond

// rival is the connection of a scenario's other client to one node.
type rival struct {
	conn net.Conn
	// awaited is the tag of the latest request whose reply a step waits for.
	awaited atomic.Uint64
	replies chan string
	// retired reports whether the node has closed the connection or asked for a new one.
	retired atomic.Bool
}

func (p *play) dialRival(n *node) (*rival, error) {
	if n.rival != nil && !n.rival.retired.Load() {
		return n.rival, nil
	}
	conn, err := n.dial()
	if err != nil {
		return nil, err
	}
	r := &rival{conn: conn, replies: make(chan string, 1)}
	err = r.write("H " + wire.ClientID("rival", "elsewhere", rand.Text()[:22]) + " 1 " + rivalToken)
	p.background.Go(func() { r.read(&p.rivalReplies) })
	n.rival = r
	return r, err
}

func (r *rival) write(line string) error {
	_, err := fmt.Fprintln(r.conn, line)
	return err
}

func (r *rival) ping() {
	if r.write("P") == nil {
		time.AfterFunc(rivalPingInterval, r.ping)
	}
}

func (r *rival) read(unawaited *mailbox[string]) {
	defer close(r.replies)
	defer r.retired.Store(true)
	defer r.conn.Close()
	r.ping()
	for lines := bufio.NewScanner(r.conn); lines.Scan(); {
		line, tag := lines.Text(), fmt.Sprint("#", r.awaited.Load())
		switch op, _, _ := strings.Cut(line, " "); {
		case strings.HasSuffix(op, tag):
			r.replies <- strings.Replace(line, tag, "", 1)
		case op == "M":
			r.retired.Store(true)
		case op != "P" && op != "H":
			unawaited.put(line)
		}
	}
}

// ask tags the request, because a grant for an earlier one may come before its reply.
func (r *rival) ask(request string, patience time.Duration) (string, error) {
	if err := r.write(fmt.Sprintf("%s#%d%s", request[:1], r.awaited.Add(1), request[1:])); err != nil {
		return "", err
	}
	select {
	case reply, ok := <-r.replies:
		if ok {
			return reply, nil
		}
		return "", errors.New("the node closed the rival's connection")
	case <-time.After(patience):
		return "", errNoReply
	}
}

var errNoReply = errors.New("the rival got no reply")

// prepareRival returns the connection and the request of a step.
func (p *play) prepareRival(s step) (r *rival, request string, err error) {
	f, words := cutFilters(s.Args)
	if request, err = p.vars.Expand(words...); err != nil {
		return nil, "", err
	}
	if strings.IndexAny(request+" ", " +") != 1 {
		return nil, "", errors.New("write a request without a tag")
	}
	var n *node
	if number, ok := f["node"]; ok {
		n, err = p.node(p.vars.Show(number))
	} else {
		err = p.poll(func() error { n, err = p.activeNode(); return err })
	}
	if err == nil {
		r, err = p.dialRival(n)
	}
	return r, request, err
}

func (p *play) askRival(s step) (reply string, _ error) {
	if _, words := cutFilters(s.Args); len(words) == 0 {
		return p.rivalReplies.await(p, errNoReply)
	}
	r, request, err := p.prepareRival(s)
	switch {
	case err != nil:
		return "", err
	case s.Want == nil:
		return "", r.write(request)
	}
	return r.ask(request, p.patience)
}

func (p *play) rival(s step) error {
	reply, err := p.askRival(s)
	if err != nil || s.Want == nil {
		return err
	}
	vars, ok := p.vars.MatchLine(s.Want, reply)
	if !ok {
		return fmt.Errorf("the rival got %q, want %q", reply, p.vars.Show(s.Want...))
	}
	p.vars = vars
	p.log.addf("rival < %s", reply)
	return nil
}

func (p *play) until(s step) error {
	if s.Want == nil {
		return errors.New(`write "until REQUEST -> REPLY"`)
	}
	return p.poll(func() error { return p.rival(s) })
}
