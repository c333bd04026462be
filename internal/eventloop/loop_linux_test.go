package eventloop

import (
	"fmt"
	"io"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/watchdog"
)

// tcpPair returns both ends of a loopback connection.
func tcpPair(t *testing.T) (here, there net.Conn) {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	if there, err = net.Dial("tcp", listener.Addr().String()); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = there.Close() })
	if here, err = listener.Accept(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = here.Close() })
	return here, there
}

// movedPair is like tcpPair, but the first end is in an event loop.
func movedPair(t *testing.T) (here Conn, there net.Conn) {
	t.Helper()
	watchdog.Watch(t)
	conn, there := tcpPair(t)
	if here = Move(conn); here == nil {
		t.Skip("this machine has one core, so there are no event loops")
	}
	t.Cleanup(func() { _ = here.Close() })
	return here, there
}

func loopOf(c Conn) *loop { return c.(*fdConn).loop.Load() }

// Call is an output that only calls a function.
type Call func()

func (f Call) TryFlush() { f() }

// The other sockets are always ready, so epoll reports the priority socket last. The test takes the
// median because a busy machine sometimes stalls the loop's thread.
func TestPrioritySocketSkipsBacklog(t *testing.T) {
	var serving sync.WaitGroup
	defer serving.Wait()
	var over atomic.Bool
	defer over.Store(true)
	priority, there := movedPair(t)
	priority.Prioritize()
	var calls atomic.Int64 // in the priority socket's loop
	for range 5 * batchSize {
		here, there := movedPair(t)
		if _, err := io.WriteString(there, "x"); err != nil {
			t.Fatal(err)
		}
		serving.Go(func() {
			here.Serve(func() (more bool) {
				if loopOf(here) == loopOf(priority) {
					calls.Add(1)
				}
				return !over.Load()
			})
		})
	}
	turns := make(chan int64)
	defer func() { _ = priority.SetDeadline(time.Unix(1, 0)) }()
	serving.Go(func() {
		priority.Serve(func() (more bool) {
			if n, _ := priority.TryRead(make([]byte, 1)); n > 0 {
				turns <- calls.Load()
			}
			return true
		})
	})
	waited := make([]int64, 51)
	for i := range waited {
		if _, err := io.WriteString(there, "x"); err != nil {
			t.Fatal(err)
		}
		written := calls.Load()
		waited[i] = <-turns - written
	}
	slices.Sort(waited)
	if median := waited[len(waited)/2]; median > 2*batchSize {
		t.Errorf("%d sockets were served first, want at most %d", median, 2*batchSize)
	}
}

func TestPrioritySocketWaitsForOneSlowCallback(t *testing.T) {
	const others = 40
	var serving sync.WaitGroup
	defer serving.Wait()
	free := make(chan struct{})
	defer close(free)
	calls := make(chan struct{}, others)
	priority, there := movedPair(t)
	priority.Prioritize()
	turn := make(chan int, 1)
	serving.Go(func() {
		priority.Serve(func() (more bool) {
			n, _ := priority.TryRead(make([]byte, 1))
			if n > 0 {
				turn <- len(calls)
			}
			return n == 0
		})
	})
	for range others {
		here, there := movedPair(t)
		serving.Go(func() {
			here.Serve(func() (more bool) {
				calls <- struct{}{}
				<-free
				return false
			})
		})
		if _, err := io.WriteString(there, "x"); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := io.WriteString(there, "x"); err != nil {
		t.Fatal(err)
	}
	written := len(calls)
	if waited := <-turn - written; waited > others/2 {
		t.Errorf("waited for %d slow callbacks, want at most %d", waited, others/2)
	}
}

// The system limits the number of sockets that epoll may watch.
func TestEpollErrorIsReported(t *testing.T) {
	t.Parallel()
	here, there := movedPair(t)
	s, buf := here.(*fdConn), make([]byte, 1)
	_ = s.SetDeadline(time.Now().Add(30 * time.Second))
	loop := s.loop.Swap(&brokenLoop)
	s.Serve(func() (more bool) { return true })
	if _, err := s.Read(buf); err == nil {
		t.Error("Read succeeded, want the error of epoll_ctl")
	}
	if s.watched != 0 {
		t.Error("the socket is marked as watched although epoll_ctl failed")
	}
	s.loop.Store(loop)
	if _, err := io.WriteString(there, "x"); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Read(buf); err != nil {
		t.Errorf("Read after epoll recovered: %v", err)
	}
}

var brokenLoop = loop{epoll: -1, sockets: make(map[int32]*fdConn)}

// The time for which the loop yields must not count against its next time slice.
func TestLoopProgressesBesideBusyGoroutines(t *testing.T) {
	here, there := movedPair(t)
	if _, err := io.WriteString(there, "x"); err != nil {
		t.Fatal(err)
	}
	// With one processor, each yield lasts until the runtime has preempted the busy goroutines.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	var busy sync.WaitGroup
	defer busy.Wait()
	var over atomic.Bool
	defer over.Store(true)
	var othersRan atomic.Bool
	for range 3 {
		busy.Go(func() {
			for !over.Load() {
				othersRan.Store(true)
			}
		})
	}

	// A loop that counted the yield would have one callback in every slice after its first.
	var longSlices atomic.Int64
	busy.Go(func() {
		inARow := 0
		here.Serve(func() (more bool) { // The input stays unread, so the loop always has work.
			if othersRan.Swap(false) {
				inARow = 0
			}
			inARow++
			if inARow == 10 {
				longSlices.Add(1)
			}
			return !over.Load()
		})
	})
	poll.Until(t, "ten time slices have had ten callbacks each", func() bool { return longSlices.Load() >= 10 })
}

// sameBatch returns n connections, and a function that makes them readable. It writes from inside a
// callback, so epoll nearly always reports them in one batch.
func sameBatch(t *testing.T, n int) (conns []Conn, trigger func()) {
	t.Helper()
	first, begin := movedPair(t)
	var others []net.Conn
	for range n {
		here, there := movedPair(t)
		conns, others = append(conns, here), append(others, there)
	}
	go first.Serve(func() (more bool) {
		got, err := first.TryRead(make([]byte, 1))
		for i := 0; i < n && got > 0; i++ {
			_, _ = io.WriteString(others[i], "x")
		}
		return err == nil
	})
	return conns, func() { _, _ = io.WriteString(begin, "x") }
}

func TestDeferredRunsAfterBatch(t *testing.T) {
	t.Parallel()
	conns, trigger := sameBatch(t, 2)
	happened := make(chan string, 4)
	for _, here := range conns {
		go here.Serve(func() (more bool) {
			got, err := here.TryRead(make([]byte, 1))
			if got > 0 {
				happened <- "turn"
				here.Defer(Call(func() { happened <- "later" }))
			}
			return err == nil
		})
	}
	poll.UntilNil(t, func() error {
		trigger()
		order := []string{<-happened, <-happened, <-happened, <-happened}
		if !slices.Equal(order, []string{"turn", "turn", "later", "later"}) {
			return fmt.Errorf("got the order %q, want both turns first", order)
		}
		return nil
	})
}

func TestLongRoundFlushesEarly(t *testing.T) {
	t.Parallel()
	const sockets = 3 * turnsPerLook
	conns, trigger := sameBatch(t, sockets)
	var turns atomic.Int64
	turnsAtFlush := make(chan int64, sockets)
	for _, here := range conns {
		go here.Serve(func() (more bool) {
			for began := time.Now(); time.Since(began) < maxDelay/4; {
			}
			turns.Add(1)
			here.Defer(Call(func() { turnsAtFlush <- turns.Load() }))
			return false
		})
	}
	trigger()
	if got := <-turnsAtFlush; got > 2*turnsPerLook {
		t.Errorf("the first flush came after %d slow turns, want at most %d", got, 2*turnsPerLook)
	}
}

// await waits for a deferred function or an errand to close called.
func await(t *testing.T, called <-chan struct{}) {
	t.Helper()
	select {
	case <-called:
	case <-time.After(patience):
		t.Error("the function was never called")
	}
}

func TestDeferredDoesNotWaitForSlowCallback(t *testing.T) {
	t.Parallel()
	conns, trigger := sameBatch(t, 2)
	done := make(chan struct{})
	go conns[0].Serve(func() (more bool) {
		conns[0].Defer(Call(func() { close(done) }))
		return false
	})
	go conns[1].Serve(func() (more bool) {
		<-done
		return false
	})
	trigger()
	await(t, done)
}

// By the time the callback defers, the loop has a new runner that is blocked in epoll.
func TestDeferredBySlowCallbackRuns(t *testing.T) {
	here, there := movedPair(t)
	if _, err := io.WriteString(there, "x"); err != nil {
		t.Fatal(err)
	}
	called := make(chan struct{})
	here.Serve(func() (more bool) {
		_, _ = here.TryRead(make([]byte, 1))
		l := here.(*fdConn).caller
		for slow := l.runner.Load(); l.runner.Load() == slow || !loops.idle.Load(); {
			runtime.Gosched()
		}
		here.Defer(Call(func() { close(called) }))
		return false
	})
	await(t, called)
}
