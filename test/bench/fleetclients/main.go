// Command fleetclients runs the clients of the benchmark's section fleet. It is one file that needs only package
// client, so that it also builds in the tree of an earlier commit.
//
// The LOCK_ variables name the servers. It reads the steps "connect", "load", "call" and "release", and with -firewall
// also "reset". After each it prints the failed calls, clients that are not back, lost locks, lost places, dials and
// new connections.
package main

import (
	"bufio"
	"context"
	"flag"
	"fmt"
	"log"
	"math"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/caddylock/caddylock/client"
)

const (
	maxWaiters = 100
	queueKey   = "queue"
	// gently is how many clients act at once outside of the measurement.
	gently = 8
	// retryPause keeps a call that fails at once from taking the whole core.
	retryPause = 100 * time.Millisecond
	// stepTime ends the calls and the releases, because an overloaded node may never catch up with the handshakes.
	stepTime = time.Minute
	// resetTime is how long the firewall rejects all connections.
	resetTime = 5 * time.Second

	// In the step "load", each client makes a call with loadDeadline in every loadInterval. loadTime is longer than a
	// lease, so that a collapse costs locks.
	loadInterval = 2 * time.Second
	loadDeadline = 250 * time.Millisecond
	loadTime     = 40 * time.Second
)

type fleet struct {
	// giveUp ends the context of all steps, and so the waits.
	giveUp  context.CancelFunc
	options []client.Option
	clients []*client.Client
	// held has each client's lock, and blocker is the lock for which the waiters wait.
	held    []*client.Lock
	blocker *client.Lock
	// tokens has the token of each waiter in the order of the queue, or 0 if its acquire failed.
	tokens  []uint64
	waiters sync.WaitGroup
	loading sync.WaitGroup

	failedCalls, notBack, lostLocks atomic.Int64
	lostPlaces                      int
	// firstDials and firstConnects are the counts after the step "connect".
	firstDials, firstConnects uint64
}

func main() {
	size := flag.Int("clients", 1, "number of clients")
	hasFirewall := flag.Bool("firewall", false, "dial through a firewall that can reset all connections")
	flag.Parse()

	f := &fleet{clients: make([]*client.Client, *size), held: make([]*client.Lock, *size), tokens: make([]uint64, min(*size-1, maxWaiters))}
	ctx, giveUp := context.WithCancel(context.Background())
	defer giveUp()
	f.giveUp = giveUp
	steps := map[string]func(context.Context){"connect": f.connect, "load": f.load, "call": f.call, "release": f.release}
	if *hasFirewall {
		wall := new(firewall)
		f.options = append(f.options, client.WithDialer(wall.dial))
		steps["reset"] = wall.reset
	}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		steps[input.Text()](ctx)
		dials, connects := f.totals()
		fmt.Printf("bench\t%d %d %d %d %d %d\n",
			f.failedCalls.Load(), f.notBack.Load(), f.lostLocks.Load(), f.lostPlaces, dials-f.firstDials, connects-f.firstConnects)
	}
}

// firewall stands between the clients and all nodes.
type firewall struct {
	mu        sync.Mutex
	rejecting bool
	conns     []*net.TCPConn
}

func (w *firewall) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	w.mu.Lock()
	rejecting := w.rejecting
	w.mu.Unlock()
	if rejecting {
		return nil, syscall.ECONNREFUSED
	}

	conn, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.conns = append(w.conns, conn.(*net.TCPConn))
	return conn, nil
}

// reset resets every connection, and returns when the firewall lets new ones pass again.
func (w *firewall) reset(context.Context) {
	w.mu.Lock()
	w.rejecting = true
	conns := w.conns
	w.mu.Unlock()
	for _, conn := range conns {
		_ = conn.SetLinger(0) // The client may have closed it already.
		_ = conn.Close()
	}

	time.Sleep(resetTime)
	w.mu.Lock()
	defer w.mu.Unlock()
	w.rejecting = false
}

// connect returns when each client has all its connections and a lock, and the waiters are in the queue.
func (f *fleet) connect(ctx context.Context) {
	connections := max(2, len(strings.Split(os.Getenv("LOCK_ADDR"), ","))) // A single address gets two.
	f.each(gently, func(i int) {
		f.clients[i] = must(client.NewFromEnv(f.options...))
		f.held[i] = must(f.clients[i].Acquire(ctx, fmt.Sprint("held/", i)))
		for f.clients[i].Stats().Connections < connections {
			time.Sleep(time.Millisecond)
		}
	})

	f.blocker = must(f.clients[0].Acquire(ctx, queueKey))
	for place := range f.tokens {
		// A node tells its oldest connections first, so the front of the queue is told last.
		c := f.clients[(len(f.tokens)-place)*(len(f.clients)-1)/len(f.tokens)]
		f.waiters.Go(func() { f.wait(ctx, c, place) })
		for must(c.Query(ctx, queueKey)).Waiters <= place {
			time.Sleep(time.Millisecond)
		}
	}
	f.firstDials, f.firstConnects = f.totals()
}

func (f *fleet) wait(ctx context.Context, c *client.Client, place int) {
	lock, err := c.Acquire(ctx, queueKey)
	if err != nil {
		f.failedCalls.Add(1)
		return
	}
	f.tokens[place] = lock.Token()
	f.giveBack(ctx, lock)
}

// load starts calls with short deadlines, evenly spread, and returns when each client has made one.
func (f *fleet) load(ctx context.Context) {
	began := time.Now()
	for i, c := range f.clients {
		first := loadInterval * time.Duration(i) / time.Duration(len(f.clients))
		f.loading.Go(func() {
			for at := first; at < loadTime; at += loadInterval {
				time.Sleep(time.Until(began.Add(at)))
				f.callBriefly(ctx, c, fmt.Sprintf("brief/%d/%s", i, at))
			}
		})
	}
	time.Sleep(loadInterval)
}

func (f *fleet) callBriefly(ctx context.Context, c *client.Client, key string) {
	ctx, cancel := context.WithTimeout(ctx, loadDeadline)
	defer cancel()
	lock, err := c.Acquire(ctx, key)
	if err != nil {
		f.failedCalls.Add(1)
		return
	}
	_ = lock.Release(ctx) // The client goes on after the deadline.
}

// call gets each client a second lock. Each attempt has its own key, because a failed one may hold it.
func (f *fleet) call(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	f.each(len(f.clients), func(i int) {
		for attempt := 0; ctx.Err() == nil; attempt++ {
			if _, err := f.clients[i].Acquire(ctx, fmt.Sprintf("second/%d/%d", i, attempt)); err == nil {
				return
			}
			f.failedCalls.Add(1)
			time.Sleep(retryPause)
		}
		f.notBack.Add(1)
	})
}

// release finds out which locks and places have lasted.
func (f *fleet) release(ctx context.Context) {
	f.loading.Wait()
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	context.AfterFunc(ctx, f.giveUp)
	f.each(gently, func(i int) { f.giveBack(ctx, f.held[i]) })
	f.giveBack(ctx, f.blocker)
	f.waiters.Wait()
	f.lostPlaces = countLostPlaces(f.tokens)
}

func (f *fleet) giveBack(ctx context.Context, lock *client.Lock) {
	if ctx.Err() != nil || lock.Release(ctx) != nil {
		f.lostLocks.Add(1)
	}
}

// countLostPlaces counts the waiters that got no token, or a greater one than a waiter behind them.
func countLostPlaces(tokens []uint64) (lost int) {
	leastBehind := uint64(math.MaxUint64)
	for _, token := range slices.Backward(tokens) {
		if token == 0 || token > leastBehind {
			lost++
		} else {
			leastBehind = token
		}
	}
	return lost
}

func (f *fleet) totals() (dials, connects uint64) {
	for _, c := range f.clients {
		stats := c.Stats()
		dials += stats.Dials
		connects += stats.Connects
	}
	return dials, connects
}

// each calls act with the index of every client, for atOnce of them at a time.
func (f *fleet) each(atOnce int, act func(i int)) {
	var running sync.WaitGroup
	for first := range atOnce {
		running.Go(func() {
			for i := first; i < len(f.clients); i += atOnce {
				act(i)
			}
		})
	}
	running.Wait()
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
