//go:build linux

package chaos

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
)

const (
	ledgerClients = 4
	keysPerClient = 16
)

// ledger acquires and releases keys, and remembers every answer. Each key belongs to one client, and
// no lease ends, so it knows what a query must return.
type ledger struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
	// sweeps counts, for each client, how often it has gone through all its keys.
	sweeps [ledgerClients]atomic.Int64
	// greatest is the greatest token that was granted.
	greatest atomic.Uint64
}

// account is what the answers say about one key.
type account struct {
	key []byte
	// token is the holder's, or 0 after a release. last is the token of the last grant.
	token, last uint64
	// These report whether such a request has got no answer since, and so may have taken effect.
	mayBeAcquired, mayBeReleased bool
}

// allows reports whether the key may be held with the token, or free if that is 0.
func (a *account) allows(token uint64) bool {
	return token == a.token || token == 0 && a.mayBeReleased || token > a.last && a.mayBeAcquired
}

func startLedger(seed uint64, addrs []string) *ledger {
	l := new(ledger)
	l.ctx, l.cancel = context.WithCancelCause(context.Background())
	for client := range ledgerClients {
		l.running.Go(func() { l.run(client, rand.New(rand.NewPCG(seed, uint64(client))), addrs) })
	}
	return l
}

func (l *ledger) stop() {
	l.cancel(nil)
	l.running.Wait()
}

// violation returns the first wrong reply. Call it before stop.
func (l *ledger) violation() error { return context.Cause(l.ctx) }

// nextSweep returns a function that reports whether every client has ended a sweep since.
func (l *ledger) nextSweep() (done func() bool) {
	var before [ledgerClients]int64
	for i := range before {
		before[i] = l.sweeps[i].Load()
	}
	return func() bool {
		for i := range before {
			if l.sweeps[i].Load() == before[i] {
				return false
			}
		}
		return true
	}
}

func (l *ledger) run(client int, random *rand.Rand, addrs []string) {
	accounts := make([]account, keysPerClient)
	for i := range accounts {
		// Long keys make records that cross the blocks of the disk.
		accounts[i].key = fmt.Appendf(nil, "%d/%d/%s", client, i, strings.Repeat("x", random.IntN(1000)))
	}
	for attempt := 0; l.ctx.Err() == nil; attempt++ {
		if socket, err := new(net.Dialer).DialContext(l.ctx, "tcp", addrs[attempt%len(addrs)]); err == nil {
			keepOpen := context.AfterFunc(l.ctx, func() { _ = socket.Close() })
			conn := ledgerConn{socket, bufio.NewReader(socket)}
			for l.sweep(conn, accounts, random) {
				l.sweeps[client].Add(1)
			}
			keepOpen()
			_ = socket.Close()
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// sweep visits all keys, and reports whether the node has served throughout.
func (l *ledger) sweep(conn ledgerConn, accounts []account, random *rand.Rand) bool {
	for i := range accounts {
		if !l.visit(conn, &accounts[i], random.IntN(2) == 0) {
			return false
		}
	}
	return true
}

// visit checks a key. With toggle, it then acquires the key if it is free, and releases it otherwise.
// It reports whether the node is serving.
func (l *ledger) visit(conn ledgerConn, a *account, toggle bool) bool {
	state, err := conn.ask(wire.Request{Op: wire.OpQuery, Key: a.key})
	switch {
	case err != nil:
		return false
	case state.Kind != wire.KindQueried || !a.allows(state.Token):
		l.cancel(fmt.Errorf("%.8s has the token %d, but the answers so far say %d (0 is free)", a.key, state.Token, a.token))
		return false
	case !toggle:
		return true
	}
	request, want, floor := wire.Request{Op: wire.OpRelease, Token: state.Token, Key: a.key}, wire.KindReleased, l.greatest.Load()
	if state.Token == 0 {
		request, want = wire.Request{Op: wire.OpAcquire, Lease: 12 * time.Hour, Wait: wire.Try, Key: a.key}, wire.KindGranted
	}
	reply, err := conn.ask(request)
	switch {
	case err != nil:
		a.mayBeAcquired, a.mayBeReleased = a.mayBeAcquired || state.Token == 0, a.mayBeReleased || state.Token != 0
		return false
	case reply.Kind != want || want == wire.KindGranted && reply.Token <= floor:
		l.cancel(fmt.Errorf("%.8s had the token %d, and %d was granted before, but %s got %.60q", a.key, state.Token, floor, request.Op.Name(), wire.AppendReply(nil, &reply)))
		return false
	case want == wire.KindReleased:
		*a = account{key: a.key, last: reply.Token}
	default:
		*a = account{key: a.key, token: reply.Token, last: reply.Token}
		for floor < reply.Token && !l.greatest.CompareAndSwap(floor, reply.Token) {
			floor = l.greatest.Load()
		}
	}
	return true
}

type ledgerConn struct {
	net.Conn
	lines *bufio.Reader
}

// ask sends a request once. It returns an error if the node does not decide it.
func (c ledgerConn) ask(request wire.Request) (reply wire.Reply, err error) {
	if _, err := c.Write(wire.AppendRequest(nil, &request)); err != nil {
		return reply, err
	}
	line, err := c.lines.ReadBytes('\n')
	if err == nil {
		err = wire.ParseReply(line[:len(line)-1], &reply)
	}
	if err == nil && (reply.Kind == wire.KindMoved || reply.Code == wire.CodeNotReady) {
		err = errors.New("the node is not active")
	}
	return reply, err
}
