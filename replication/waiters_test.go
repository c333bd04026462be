package replication_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// gpus begins a request for gpuPool.
const (
	gpus    = "L 1 g/0\nL 1 g/1\nL 1 g/2\n"
	gpuPool = "g/{0..2}"
)

func connectNamed(h *hosttest.Host, name string, number int) *nodetest.Caller {
	c := h.Connect()
	c.Call(fmt.Sprintf("H %s %d", wire.ClientID(name, "", strings.Repeat("r", 22)), number))
	return c
}

// newWaiter connects a client, and sends an acquire that has to wait.
func newWaiter(h *hosttest.Host, name, acquire string) *nodetest.Caller {
	c := connectNamed(h, name, 1)
	c.Expect(acquire+"\nP", "P")
	return c
}

func removeWaiterAt(t *testing.T, n *replication.Node, key string, place int) {
	t.Helper()
	_, queue, _ := n.Lock(key)
	id := queue[place-1].ID
	if w, err := n.RemoveWaiter(key, id, replication.Requester{Operator: "olga"}); err != nil || w.Place != place {
		t.Fatalf("got %+v, %v; want the waiter in place %d", w, err, place)
	}
	if _, err := n.RemoveWaiter(key, id, replication.Requester{}); !errors.Is(err, replication.ErrNotWaiting) {
		t.Fatalf("second removal: got %v, want ErrNotWaiting", err)
	}
}

func letPass(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

func TestPoolThatIdlesBehindItsFirstWaiterIsExplainedUntilThatIsRemoved(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		h.Options.ClientTimeout = time.Hour
		h.Start()
		connectNamed(h, "repair", 1).Acquire("600", "g/2")
		big := newWaiter(h, "big", gpus+"A#1+take=3 30 0 -")
		letPass(10 * time.Second)
		if idle := h.Node.IdlePools(nil); idle != nil {
			t.Errorf("got %+v, want no idle pool while nobody could use the free members", idle)
		}

		small := newWaiter(h, "small", gpus+"A#1 30 0 -")
		other := newWaiter(h, "other", "L 1 g/0\nL 1 g/1\nA#1 30 0 -")
		big.Expect("Q+why "+gpuPool, `B 1 2 0 3 of g/{0..2}, place 1 of 2: 2 free; g/2 is held by "repair" for 10s`)
		small.Expect("Q+why "+gpuPool, `B 2 2 0 1 of g/{0..2}, place 2 of 2: behind "big", which wants 3 of g/{0..2}`)
		other.Expect("Q+why g/{0..1}", `B 1 1 0 1 of g/{0..1}, place 1 of 1: behind "big", which wants 3 of g/{0..2}; all earlier waiters of that pool go first`)
		letPass(3 * time.Second)
		if idle := h.Node.IdlePools(nil); idle != nil {
			t.Errorf("got %+v, want no idle pool after a moment", idle)
		}
		letPass(7500 * time.Millisecond)
		if idle := h.Node.IdlePools(nil); len(idle) != 2 || idle[0].First.Wants.Take != 3 || idle[1].Free != 2 {
			t.Errorf("got %+v, want both pools behind the big waiter", idle)
		}

		removeWaiterAt(t, h.Node, gpuPool, 1)
		big.ExpectLines("E#1 A denied " + gpuPool)
		big.Expect("Q+why "+gpuPool, "B 0 0 1 -")
		small.ExpectLines("O#1")
		letPass(time.Second) // The record must name the cause although it has ended.
		small.Send(gpus + "A#1 30 0 -")
		small.ExpectLines("G#1")
		letPass(time.Second)
		if idle, refused := h.Node.IdlePools(nil), h.Node.Stats().Refused; idle != nil || len(refused) > 0 {
			t.Errorf("got %+v and the refusals %v, want neither", idle, refused)
		}

		var got string
		for _, r := range h.Node.History(replication.HistoryQuery{Key: gpuPool, Limit: 10}).Records {
			got += fmt.Sprintf("%s|%d|%s|%s\n", r.By, r.Wait().Place, r.Wait().Wants, r.Wait().Why())
		}
		want := `|0|1 of g/{0..2}|behind "big", which wants 3 of g/{0..2}` + "\n" + `olga|1|3 of g/{0..2}|2 free; g/2 is held by "repair" for 20.5s` + "\n"
		if got != want {
			t.Errorf("got the records\n%swant\n%s", got, want)
		}
	})
}

func TestRemovedWriterUnblocksTheReaderBehindIt(t *testing.T) {
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		connectNamed(h, "first", 1).Acquire("60/*", "k")
		writer := newWaiter(h, "writer", "A 30 0 k")
		reader := newWaiter(h, "reader", "A#1 30/* 0 k")
		writer.Expect("Q+why k", `B 1 2 0 k, place 1 of 2: held by "first" for 0s`)
		reader.Expect("Q+why k", `B 2 2 0 k (shared), place 2 of 2: behind "writer", which wants k`)

		removeWaiterAt(t, h.Node, "k", 1)
		writer.ExpectLines("E A denied k")
		reader.ExpectLines("A#1 ")
		reader.Expect("Q+why k", "B 0 0 0 -")
		writer.Expect("A 30 try k", "T k")
	})
}

func TestOneOfManyWaitersOfAConnectionIsRemoved(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	c := h.Connect()
	c.Acquire("600", "k")
	for tag := 1; tag <= 400; tag++ {
		c.Send(fmt.Sprintf("A#%d 30 0 k", tag))
	}
	c.Expect("P", "P")

	for _, place := range []int{400, 273, 17, 16, 1} {
		removeWaiterAt(t, h.Node, "k", place)
		c.ExpectLines(fmt.Sprintf("E#%d A denied k", place))
	}
}

func TestWaiterThatMissedItsRemovalIsRefusedWhenResent(t *testing.T) {
	for key, acquire := range map[string]string{"g/0": "A#%d+offer 30 0 g/0", gpuPool: gpus + "A#%d+take=3 30 0 -"} {
		for _, state := range []string{"disconnected", "offered"} {
			hosttest.BubbleRun(t, key+" "+state, func(t *testing.T) {
				h := hosttest.StartedHost(t)
				h.Connect().Acquire("1", "g/0")
				c := newWaiter(h, "job", fmt.Sprintf(acquire, 1))
				if state == "offered" {
					c.ExpectLines("O#1")
				} else {
					c = connectNamed(h, "job", 2)
					c.Expect("X 1", "X 1")
				}

				removeWaiterAt(t, h.Node, key, 1)
				letPass(10 * time.Second)
				c.Expect(fmt.Sprintf(acquire, 1), "E#1 A denied "+key)
				h.ExpectHeld(0)
				if reply := c.Call(fmt.Sprintf(acquire, 2)); !strings.ContainsAny(reply[:1], "AG") {
					t.Errorf("got %q, want a grant for the client's next acquire", reply)
				}
			})
		}
	}
}

func TestWaiterWithoutTheRightToQueryLearnsItsPlaceButNoName(t *testing.T) {
	t.Parallel()
	h := hosttest.HostWithRules(t, access.NewRules([]access.Grant{{Right: access.Acquire, Prefix: true}}, nil))
	connectNamed(h, "secret", 1).Acquire("600", "g/0")
	newWaiter(h, "big", gpus+"A#1+take=3 30 0 -").Expect("Q+why "+gpuPool, "B 1 1 0 3 of g/{0..2}, place 1 of 1: in use")
	newWaiter(h, "small", gpus+"A#1 30 0 -").Expect("Q+why "+gpuPool, "B 2 2 0 1 of g/{0..2}, place 2 of 2: behind an earlier waiter")
	h.Connect().Expect("Q+why "+gpuPool, "B 0 0 0 -")
}

func TestDescriptionWithTheLongestKeyFitsALine(t *testing.T) {
	t.Parallel()
	h, key := hosttest.StartedHost(t), strings.Repeat("\xff", wire.MaxKey)
	h.Connect().Acquire("600", key)
	if reply := newWaiter(h, "job", "A#1 30 0 "+key).Call("Q+why " + key); len(reply) >= wire.MaxLine || reply[0] != 'B' {
		t.Errorf("got %d bytes: %.20s", len(reply), reply)
	}
}

func TestRemovalEndsTheAcquireAndReachesTheStandbysInEveryMode(t *testing.T) {
	for mode, change := range map[string]func(*replication.Options){
		"async": func(*replication.Options) {}, "sync": func(o *replication.Options) { o.Sync = true }, "quorum": hosttest.WithQuorum,
	} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			hosttest.Bubble(t, func(t *testing.T) {
				nodes := hosttest.StartAll(t, hosttest.NewJournaledCluster(t, 3, change))
				hosttest.AwaitSettled(t, nodes[0], nodes[1:]...)
				nodes[0].Caller().Acquire("600", "g/0")
				locks, standby := hosttest.NewLockClient(t, nodes), nodes[1].Node

				for key, acquire := range map[string]func() (*client.Lock, error){
					"g/0":   func() (*client.Lock, error) { return locks.Acquire(t.Context(), "g/0") },
					"g/{0}": func() (*client.Lock, error) { return locks.AcquireAny(t.Context(), []string{"g/0"}) },
				} {
					ended := make(chan error, 1)
					go func() {
						_, err := acquire()
						ended <- err
					}()
					poll.Until(t, "the standby has the waiter", func() bool { return standby.Stats().Waiting == 1 })
					if w, err := locks.Waiting(t.Context(), key); err != nil || w.Place != 1 || !strings.Contains(w.Description, "held by") {
						t.Errorf("got %+v, %v; want the first place", w, err)
					}

					_, queue, _ := standby.Lock(key)
					if _, err := standby.RemoveWaiter(key, queue[0].ID, replication.Requester{}); !errors.Is(err, replication.ErrNotActive) {
						t.Errorf("on a standby: got %v, want ErrNotActive", err)
					}
					if _, err := nodes[0].Node.RemoveWaiter(key, queue[0].ID, replication.Requester{}); err != nil {
						t.Fatal(err)
					}
					if err := <-ended; !errors.Is(err, client.ErrRemoved) || !errors.Is(err, client.CodeDenied) {
						t.Errorf("got %v, want ErrRemoved", err)
					}
					poll.Until(t, "the standby has no waiter", func() bool { return standby.Stats().Waiting == 0 })
				}
			})
		})
	}
}
