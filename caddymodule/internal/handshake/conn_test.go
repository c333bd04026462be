package handshake

import (
	"errors"
	"io"
	"net"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// rig is a queue in virtual time.
type rig struct {
	*Queue
	t *testing.T
}

func bubble(t *testing.T, test func(t *testing.T, r rig)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) { test(t, rig{new(Queue), t}) })
}

// pair is a connection whose server reads until it has a whole hello.
type pair struct {
	client, socket net.Conn
	server         *Conn
	// result gets the end of that read.
	result chan error
}

// dial sends the first bytes of a new connection, and returns when the server has dealt with them.
func (r rig) dial(first string) *pair {
	p := &pair{result: make(chan error, 1)}
	p.client, p.socket = net.Pipe()
	p.server = r.Pace(p.socket)
	r.t.Cleanup(func() { _ = p.client.Close() })
	go func() {
		_, err := io.ReadFull(p.server, make([]byte, len(hello)))
		p.result <- err
	}()
	p.send(first)
	return p
}

func (p *pair) send(data string) {
	if data != "" {
		go func() { _, _ = io.WriteString(p.client, data) }()
	}
	synctest.Wait()
}

// occupy takes all cores until the test ends their turns.
func (r rig) occupy() (turns []*Turn) {
	for range runtime.GOMAXPROCS(0) {
		turn, _ := r.Join()
		turns = append(turns, turn)
	}
	return turns
}

func (r rig) wantCounts(running, waiting int) {
	r.t.Helper()
	synctest.Wait()
	if gotRunning, gotWaiting := r.Counts(); gotRunning != running || gotWaiting != waiting {
		r.t.Fatalf("%d turns run and %d wait, want %d and %d", gotRunning, gotWaiting, running, waiting)
	}
}

func TestEachCoreComputesOneHandshakeWithoutWaiting(t *testing.T) {
	bubble(t, func(t *testing.T, r rig) {
		cores := runtime.GOMAXPROCS(0)
		for i := range cores {
			if len(r.dial(hello).result) == 0 {
				t.Fatalf("hello %d waits, although there are %d cores", i+1, cores)
			}
		}
		if len(r.dial(hello).result) != 0 {
			t.Error("a further hello did not wait")
		}
		r.wantCounts(cores, 1)
	})
}

// Each handshake ends without blocking, so only its yield lets another hello arrive during its turn.
func TestRushOnOneCoreWaitsInTheQueueAndNotInTheScheduler(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	bubble(t, func(t *testing.T, r rig) {
		const hellos = 200
		var handshakes sync.WaitGroup
		var queued atomic.Int32
		for range hellos {
			client, socket := net.Pipe()
			defer client.Close()
			server := r.Pace(socket)
			handshakes.Go(func() {
				if err := server.Observe([]byte(hello)); err != nil {
					t.Error(err)
				}
				server.EndTurn()
				if server.waited {
					queued.Add(1)
				}
			})
		}
		handshakes.Wait()

		// Go's scheduler sometimes resumes a goroutine that has yielded before the others have run.
		if got := queued.Load(); got < hellos/2 {
			t.Errorf("%d of %d hellos waited in the queue, want most", got, hellos)
		}
	})
}

func TestNewestHelloGoesFirstAndOneWhoseClientLeftIsSkipped(t *testing.T) {
	bubble(t, func(t *testing.T, r rig) {
		turns := r.occupy()
		var pairs []*pair
		var order []int
		var served sync.WaitGroup
		var mu sync.Mutex
		for i := range 5 {
			p := r.dial(hello)
			pairs = append(pairs, p)
			served.Go(func() {
				if <-p.result == nil {
					mu.Lock()
					order = append(order, i)
					mu.Unlock()
					p.server.EndTurn()
				}
			})
		}
		_ = pairs[3].client.Close()
		r.wantCounts(len(turns), 4)

		turns[0].End()
		served.Wait()
		if want := []int{4, 2, 1, 0}; !slices.Equal(order, want) {
			t.Errorf("served %v, want %v", order, want)
		}
		r.wantCounts(len(turns)-1, 0)
	})
}

func TestHelloLeavesTheQueueWhenItsConnectionFails(t *testing.T) {
	for name, c := range map[string]struct {
		fail func(*pair) error
		want error
	}{
		"the client leaves":   {func(p *pair) error { return p.client.Close() }, io.EOF},
		"the gate evicts it":  {func(p *pair) error { return p.socket.Close() }, io.ErrClosedPipe},
		"its deadline passes": {func(p *pair) error { return p.server.SetDeadline(time.Now()) }, os.ErrDeadlineExceeded},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, r rig) {
				turns := r.occupy()
				p := r.dial(hello)
				_ = c.fail(p)
				if err := <-p.result; !errors.Is(err, c.want) {
					t.Errorf("the read ends with %v, want %v", err, c.want)
				}
				r.wantCounts(len(turns), 0)

				for range 2 {
					_ = p.server.SetDeadline(time.Time{})
					if _, err := p.server.Read(make([]byte, 1)); !errors.Is(err, c.want) {
						t.Errorf("a later read ends with %v, want %v", err, c.want)
					}
				}
			})
		})
	}
}

func TestOnlyAWholeHelloTakesATurn(t *testing.T) {
	bubble(t, func(_ *testing.T, r rig) {
		r.dial("")
		r.dial("A 30 0 key\n")
		half := r.dial(hello[:len(hello)-1])
		r.wantCounts(0, 0)
		half.send(hello[len(hello)-1:])
		r.wantCounts(1, 0)
	})
}

func TestTurnDoesNotWaitForTheClient(t *testing.T) {
	for name, wait := range map[string]func(*Conn){
		"to take the answer": func(c *Conn) { _, _ = c.Write([]byte("answer")) },
		"to send more":       func(c *Conn) { _, _ = c.Read(make([]byte, 1)) },
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(_ *testing.T, r rig) {
				p := r.dial(hello)
				<-p.result
				go wait(p.server)
				r.wantCounts(0, 0)
			})
		})
	}
}

// The server never answers these hellos, as when Caddy is still fetching their certificate.
func TestStalledHandshakesGiveUpTheirTurns(t *testing.T) {
	bubble(t, func(t *testing.T, r rig) {
		var stalled []*pair
		for range runtime.GOMAXPROCS(0) {
			stalled = append(stalled, r.dial(hello))
		}
		next := r.dial(hello)
		time.Sleep(maxTurn)
		r.wantCounts(1, 0)
		if len(next.result) == 0 {
			t.Error("the next hello still waits")
		}

		for _, p := range stalled {
			p.server.EndTurn()
		}
		r.wantCounts(1, 0)
	})
}

func TestBytesAfterAWaitingHelloArriveInOrder(t *testing.T) {
	for name, early := range map[string]bool{"sent during the wait": true, "sent after the wait": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, func(t *testing.T, r rig) {
				turns := r.occupy()
				p := r.dial(hello)
				if !early {
					turns[0].End()
					synctest.Wait()
				}
				p.send("more")
				if err := <-p.result; err != nil {
					t.Fatal(err)
				}
				if _, waiting := r.Counts(); waiting != 0 {
					t.Error("the hello is still in the queue")
				}

				got := make([]byte, len("more"))
				if _, err := io.ReadFull(p.server, got); err != nil || string(got) != "more" {
					t.Errorf("read %q, %v; want more", got, err)
				}
				if conn, late := p.server.Finish(); conn != p.socket || !late {
					t.Errorf("got %T and late = %t, want the socket and true", conn, late)
				}
			})
		})
	}
}

func TestFinishKeepsTheWrapperWhileItReadsAhead(t *testing.T) {
	bubble(t, func(t *testing.T, r rig) {
		turns := r.occupy()
		p := r.dial(hello)
		turns[0].End()
		<-p.result
		conn, _ := p.server.Finish()
		p.send("x")
		got := make([]byte, 1)
		if _, err := conn.Read(got); err != nil || string(got) != "x" {
			t.Errorf("read %q, %v; want x", got, err)
		}
	})
}

func TestConnectionThatNeverWaitedIsNotLate(t *testing.T) {
	bubble(t, func(t *testing.T, r rig) {
		p := r.dial(hello)
		<-p.result
		if conn, late := p.server.Finish(); conn != p.socket || late {
			t.Errorf("got %T and late = %t, want the socket and false", conn, late)
		}
		r.wantCounts(0, 0)
	})
}
