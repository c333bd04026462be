// Command fleetclients runs the clients of the benchmark's section fleet. It is one file that needs only package
// client, so that it also builds in the tree of an earlier commit.
//
// Its argument is the number of clients, and the LOCK_ variables name the servers. It reads the steps "connect",
// "call" and "release". After each it prints the failed calls, lost locks, lost places and new connections.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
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
	stepTime = 45 * time.Second
)

type fleet struct {
	clients []*client.Client
	// held has each client's lock, and blocker is the lock for which the waiters wait.
	held    []*client.Lock
	blocker *client.Lock
	// tokens has the token of each waiter in the order of the queue, or 0 if its acquire failed.
	tokens  []uint64
	waiters sync.WaitGroup

	failedCalls, lostLocks atomic.Int64
	lostPlaces             int
	firstConnects          uint64
}

func main() {
	size := must(strconv.Atoi(os.Args[len(os.Args)-1]))
	f := &fleet{clients: make([]*client.Client, size), held: make([]*client.Lock, size), tokens: make([]uint64, min(size-1, maxWaiters))}
	steps := map[string]func(context.Context){"connect": f.connect, "call": f.call, "release": f.release}
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		steps[input.Text()](context.Background())
		fmt.Printf("bench\t%d %d %d %d\n", f.failedCalls.Load(), f.lostLocks.Load(), f.lostPlaces, f.connects()-f.firstConnects)
	}
}

// connect returns when each client has all its connections and a lock, and the waiters are in the queue.
func (f *fleet) connect(ctx context.Context) {
	connections := max(2, len(strings.Split(os.Getenv("LOCK_ADDR"), ","))) // A single address gets two.
	f.each(gently, func(i int) {
		f.clients[i] = must(client.NewFromEnv())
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
	f.firstConnects = f.connects()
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
	})
}

// release finds out which locks and places have lasted.
func (f *fleet) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, stepTime)
	defer cancel()
	f.each(gently, func(i int) { f.giveBack(ctx, f.held[i]) })
	f.giveBack(ctx, f.blocker)
	f.waiters.Wait()
	f.lostPlaces = countLostPlaces(f.tokens)
}

func (f *fleet) giveBack(ctx context.Context, lock *client.Lock) {
	if lock.Release(ctx) != nil {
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

func (f *fleet) connects() (sum uint64) {
	for _, c := range f.clients {
		sum += c.Stats().Connects
	}
	return sum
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
