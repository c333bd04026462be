package session_test

import (
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

const (
	stressClients = 32
	stressKeys    = 6
	// stressLease is the longest lease of a stress client.
	stressLease = 150 * time.Millisecond
)

// Many clients acquire, renew, release, cancel and reconnect over TCP, with leases so short that
// some expire. No key may ever have two holders, and the node must end up empty.
func TestMutualExclusionUnderStress(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.ReconnectGrace = 100 * time.Millisecond
	h.Start()
	s := &stress{tb: t, addr: h.Listen()}
	for i := range s.resources {
		s.resources[i].key = fmt.Sprintf("key/%d", i)
	}
	defer s.report()

	clients := 0
	poll.Until(t, "100 locks were held", func() bool {
		var running sync.WaitGroup
		for range stressClients {
			running.Go(newStressClient(s, clients).run)
			clients++
		}
		running.Wait()
		return s.entered() >= 100
	})

	poll.Until(t, "the node is empty", h.IsEmpty)
	h.Check()
}

// stress is the state that the stress clients share.
type stress struct {
	tb        testing.TB
	addr      string
	resources [stressKeys]resource
	grants    grantLog
}

func (s *stress) report() {
	for i := range s.resources {
		for _, err := range s.resources[i].errs {
			s.tb.Error(err)
		}
	}
	s.tb.Logf("%d locks were held", s.entered())
}

func (s *stress) entered() (count int) {
	for i := range s.resources {
		count += s.resources[i].entered
	}
	return count
}

// stressClient is one client with one connection at a time.
type stressClient struct {
	*stress
	id     string
	rng    *rand.Rand
	number int
	tag    int
	conn   *nodetest.Caller
}

func newStressClient(s *stress, i int) *stressClient {
	return &stressClient{stress: s, id: fmt.Sprintf("stress-%09d", i), rng: rand.New(rand.NewPCG(uint64(i), 0))}
}

func (c *stressClient) run() {
	c.connect()
	for round := 0; round < effort.Of(50, 250) && !c.tb.Failed(); round++ {
		c.round()
	}
	c.conn.HangUp()
}

// connect dials, sends the hello and gives up the previous connection.
func (c *stressClient) connect() {
	sock, err := net.Dial("tcp", c.addr)
	if err != nil {
		c.tb.Error(err)
		return
	}
	c.number++
	c.conn = nodetest.NewCaller(c.tb, sock)
	if hello := c.conn.Call(fmt.Sprintf("H %s %d", c.id, c.number)); !strings.HasPrefix(hello, "H lock/1 active ") {
		c.tb.Errorf("got %q, want a hello reply", hello)
	}
	if last := fmt.Sprintf("X %d", c.number-1); c.number > 1 {
		c.conn.Expect(last, last)
	}
}

// drop closes or resets the connection and reconnects.
func (c *stressClient) drop() {
	if tcp := c.conn.Conn.(*net.TCPConn); c.oneIn(2) {
		_ = tcp.SetLinger(0)
	}
	c.conn.HangUp()
	c.connect()
}

func (c *stressClient) oneIn(n int) bool { return c.rng.IntN(n) == 0 }

// attempt tracks one acquire from its request to its end.
type attempt struct {
	resource *resource
	tag      int
	lease    time.Duration
	wait     string
	asked    time.Time
	token    uint64
}

// round plays one acquire with a random outcome.
func (c *stressClient) round() {
	a := c.newAttempt()
	c.ask(a)
	if c.oneIn(6) {
		c.drop()
		c.ask(a)
	}
	if c.oneIn(8) {
		c.cancel(a)
		return
	}
	if c.granted(a) {
		c.use(a)
	}
}

func (c *stressClient) newAttempt() *attempt {
	c.tag++
	return &attempt{
		resource: &c.resources[c.rng.IntN(stressKeys)],
		tag:      c.tag,
		lease:    time.Duration(5+c.rng.IntN(int(stressLease/time.Millisecond)-5)) * time.Millisecond,
		wait:     []string{"0", "try", "0.005", "0.2"}[c.rng.IntN(4)],
	}
}

func (c *stressClient) ask(a *attempt) {
	a.asked = time.Now()
	c.conn.Send(fmt.Sprintf("A#%d %.3f %s %s", a.tag, a.lease.Seconds(), a.wait, a.resource.key))
}

// granted waits for the reply to the acquire and reports whether it is a grant.
func (c *stressClient) granted(a *attempt) bool {
	head, rest, _ := strings.Cut(c.answer(a.tag), " ")
	if !strings.HasPrefix(head, "A#") {
		return false
	}
	text, _, _ := strings.Cut(rest, " ")
	var err error
	if a.token, err = strconv.ParseUint(text, 10, 63); err != nil {
		c.tb.Error(err)
	}
	if err := c.grants.note(a.token, fmt.Sprintf("%s#%d %s", c.id, a.tag, a.resource.key)); err != nil {
		c.tb.Error(err)
	}
	return true
}

// answer reads until the reply with tag arrives. It returns "" once the test has failed.
func (c *stressClient) answer(tag int) string {
	for !c.tb.Failed() {
		line := c.conn.Receive()
		head, _, _ := strings.Cut(line, " ")
		if strings.HasSuffix(head, "#"+strconv.Itoa(tag)) {
			return line
		}
	}
	return ""
}

func (c *stressClient) cancel(a *attempt) {
	c.tag++
	c.conn.Send(fmt.Sprintf("C#%d %d %s", c.tag, a.tag, a.resource.key))
	if got := c.answer(c.tag); !strings.HasPrefix(got, "C#") && !c.tb.Failed() {
		c.tb.Errorf("got %q, want the cancel confirmed", got)
	}
}

// use works under the lock and then picks a random action of a holder.
func (c *stressClient) use(a *attempt) {
	if !a.resource.enter(a.token, a.asked.Add(a.lease)) && !c.renew(a) {
		return
	}
	time.Sleep(time.Duration(c.rng.IntN(1000)) * time.Microsecond)
	switch c.rng.IntN(12) {
	case 0:
		return // Let the lease expire.
	case 1, 2:
		c.drop()
	case 3, 4:
		c.renew(a)
	case 5:
		c.ask(a)
		if !c.granted(a) || !a.resource.enter(a.token, a.asked.Add(a.lease)) {
			return
		}
	}
	a.resource.leave(a.token)
	c.tag++
	c.conn.Send(fmt.Sprintf("R#%d %d %s", c.tag, a.token, a.resource.key))
	c.answer(c.tag)
}

// renew renews the lease and reports whether the lock is still held. After a long wait, a client
// has no other way to know when its lease ends.
func (c *stressClient) renew(a *attempt) bool {
	c.tag++
	until := time.Now().Add(a.lease)
	c.conn.Send(fmt.Sprintf("K#%d %d %.3f %s", c.tag, a.token, a.lease.Seconds(), a.resource.key))
	if !strings.HasPrefix(c.answer(c.tag), "K#") {
		a.resource.leave(a.token)
		return false
	}
	return a.resource.enter(a.token, until)
}

// resource is protected by a lock and detects two simultaneous holders. A holder is inside from its
// grant until it leaves or its lease, measured from the request, may have expired.
type resource struct {
	key string

	mu       sync.Mutex
	greatest uint64
	inside   uint64
	until    time.Time
	entered  int
	errs     []error
}

// enter admits the holder of token and reports whether its lease is certainly still valid.
func (r *resource) enter(token uint64, until time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	if !now.Before(until) {
		return false
	}
	if token < r.greatest {
		r.fail("token-monotonic: %s has token %d after %d", r.key, token, r.greatest)
	}
	if r.inside != 0 && r.inside != token && now.Before(r.until) {
		r.fail("one-holder: %s is held under %d and %d", r.key, r.inside, token)
	}
	r.greatest, r.inside, r.until = max(r.greatest, token), token, until
	r.entered++
	return true
}

// leave must be called before the release.
func (r *resource) leave(token uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.inside == token {
		r.inside = 0
	}
}

func (r *resource) fail(format string, args ...any) {
	r.errs = append(r.errs, fmt.Errorf(format, args...))
}

// grantLog maps each token to its acquire.
type grantLog struct{ byToken sync.Map }

// note returns an error if token was already granted to another acquire.
func (g *grantLog) note(token uint64, acquire string) error {
	if other, known := g.byToken.LoadOrStore(token, acquire); known && other != acquire {
		return fmt.Errorf("token-monotonic: %d was issued for %s and for %s", token, other, acquire)
	}
	return nil
}
