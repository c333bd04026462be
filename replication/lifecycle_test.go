package replication_test

import (
	"context"
	"errors"
	"net"
	"runtime"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/caddylock/caddylock/internal/peer"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/internal/engine"
	"github.com/caddylock/caddylock/replication/internal/hosttest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
)

// lingerTime repeats the unexported constant of package session.
const lingerTime = 500 * time.Millisecond

func TestNodeStartsOnlyOnce(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	if err := h.Node.Start(context.Background(), h.Settings()); !errors.Is(err, replication.ErrStarted) {
		t.Errorf("second Start returned %v, want ErrStarted", err)
	}
	c := h.Connect()
	c.Expect("P", "P")
	h.MustStop()
	if err := h.Node.Start(context.Background(), h.Settings()); err == nil {
		t.Error("Start after Shutdown returned nil, want an error")
	}
}

func TestStartRejectsInvalidOptions(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	settings := h.Settings()
	settings.Options.MaxKeys = 0
	if err := h.Node.Start(context.Background(), settings); err == nil || !strings.Contains(err.Error(), "max_keys") {
		t.Errorf("Start returned %v, want an error about max_keys", err)
	}
	h.Start()
}

// A listener can accept connections before the node starts. This also tests for data races.
func TestEarlyConnectionIsServedAfterStart(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		early := h.Connect()
		early.Expect("A 30 0 k", "E A not-ready k")
		h.Start()
		early.Acquire("30", "k")
	})
}

func TestShutdownIsIdempotent(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	h.Connect().Acquire("30", "k")
	for range 2 {
		h.MustStop()
	}
	h.Start()
	h.ExpectHeld(1)
}

func TestShutdownWithoutStartSavesNothing(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.NewHost(t)
		c := h.Connect()
		c.Send("A 30 0 k")
		stopped := make(chan error)
		go func() { stopped <- h.Stop() }()
		if got := c.Receive(); got != "E A not-ready k" {
			t.Errorf("got %q, want not-ready", got)
		}
		if err := <-stopped; err != nil {
			t.Fatal(err)
		}
		if h.Storage.Has("state") || h.Storage.Has("generation") {
			t.Error("a node that never started wrote to the storage")
		}
	})
}

func TestServeAfterShutdownRejectsClient(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	h.MustStop()
	client, server := nodetest.Pipe()
	served := make(chan error)
	go func() { served <- h.Node.Serve(server) }()
	c := nodetest.NewCaller(t, client)
	c.Expect("A 30 0 k", "E A not-ready k")
	c.HangUp()
	if err := <-served; !errors.Is(err, replication.ErrStopped) {
		t.Errorf("Serve returned %v, want ErrStopped", err)
	}
}

func TestClientOverConnectionLimitGetsNotReady(t *testing.T) {
	t.Parallel()
	h := hosttest.NewHost(t)
	h.Options.MaxConnections = 1
	h.Start()
	h.Connect().Expect("P", "P")
	client, server := nodetest.Pipe()
	served := make(chan error)
	go func() { served <- h.Node.Serve(server) }()
	c := nodetest.NewCaller(t, client)
	c.Send("H anna............ 1", "A#7 30 0 k")
	for _, want := range []string{"H lock/1 standby ? ", "E#7 A not-ready k"} {
		if got := c.Receive(); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want prefix %q", got, want)
		}
	}
	c.HangUp()
	if err := <-served; !errors.Is(err, replication.ErrTooManyConnections) {
		t.Errorf("Serve returned %v, want ErrTooManyConnections", err)
	}
}

// Every grant that a client received must be held after the restart. At most one unanswered acquire
// per client may be held as well.
func TestShutdownUnderLoadKeepsEveryLock(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	const clients = 16
	var working sync.WaitGroup
	granted := make([]map[string]string, clients)
	for i := range clients {
		c := h.Connect()
		granted[i] = make(map[string]string)
		working.Go(func() { acquireUntilStopped(c, string(rune('a'+i)), granted[i]) })
	}
	poll.Until(t, "the clients hold locks", func() bool { held, _ := h.Count(); return held > 10*clients })
	var stopping sync.WaitGroup
	for range 3 {
		stopping.Go(func() { _ = h.Node.Shutdown(context.Background()) })
	}
	stopping.Wait()
	working.Wait()
	h.Start()
	compareHeld(t, h, granted)
}

// acquireUntilStopped acquires new keys until the node rejects one or closes the connection.
func acquireUntilStopped(c *nodetest.Caller, name string, granted map[string]string) {
	for key := name; ; key += name {
		if len(key) > 1000 {
			name, key = key[:1]+name, key[:1]+name
		}
		if _, err := c.Conn.Write([]byte("A 600 try " + key + "\n")); err != nil {
			return
		}
		line, err := c.Reader.ReadString('\n')
		if err != nil || !strings.HasPrefix(line, "A ") {
			return
		}
		granted[key] = strings.Fields(line)[1]
	}
}

func compareHeld(t *testing.T, h *hosttest.Host, granted []map[string]string) {
	c, want := h.Connect(), 0
	for _, of := range granted {
		want += len(of)
		for key, token := range of {
			if got := strings.Fields(c.Call("Q " + key))[1]; got != token {
				t.Errorf("%s was granted with token %s but restored with %s", key, token, got)
			}
		}
	}
	if held, _ := h.Count(); held < want || held > want+len(granted) {
		t.Errorf("got %d locks, want %d plus at most one per client", held, want)
	}
}

// One client never reads, and another never closes.
func TestShutdownHonorsDeadline(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		stuck := h.ConnectAsync()
		stuck.StopReading()
		stuck.Write("P\n")
		stays, server := nodetest.Pipe()
		h.Serve(server)
		synctest.Wait()

		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		start := time.Now()
		if err := h.Node.Shutdown(ctx); err != nil {
			t.Error(err)
		}
		if took := time.Since(start); took > 2*time.Second {
			t.Errorf("Shutdown took %s, want at most 2s", took)
		}
		_ = stays.Close()
	})
}

func TestShutdownWithCanceledContextReturnsAtOnce(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		client, server := nodetest.Pipe()
		h.Serve(server)
		synctest.Wait()
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		start := time.Now()
		_ = h.Node.Shutdown(ctx)
		if took := time.Since(start); took > 0 {
			t.Errorf("Shutdown took %s, want 0s", took)
		}
		_ = client.Close()
	})
}

func TestDrainIsBoundedIfClientNeverCloses(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		h := hosttest.StartedHost(t)
		client, server := nodetest.Pipe()
		h.Serve(server)
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			_, _ = client.Write([]byte("nonsense\n"))
		}()
		buf := make([]byte, 1<<10)
		if _, err := client.Read(buf); err != nil {
			t.Fatal(err)
		}
		<-sent
		start := time.Now()
		h.Served.Wait()
		if took := time.Since(start); took > lingerTime {
			t.Errorf("Serve returned %s after the final reply, want at most the drain time", took)
		}
		_ = client.Close()
	})
}

func TestConnectionWithoutHalfCloseEndsAfterFinalReply(t *testing.T) {
	t.Parallel()
	h := hosttest.StartedHost(t)
	client, server := net.Pipe()
	served := make(chan error)
	go func() { served <- h.Node.Serve(server) }()
	c := nodetest.NewCaller(t, client)
	if got := c.Call("nonsense"); !strings.HasPrefix(got, "E malformed ") {
		t.Errorf("got %q, want E malformed", got)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
}

// This is a test for the race detector.
func TestPeerCanConnectDuringStart(t *testing.T) {
	t.Parallel()
	hosttest.Bubble(t, func(t *testing.T) {
		for range hosttest.RaceRounds() / 10 {
			h := hosttest.NewHost(t)
			world := hosttest.RealWorld()
			world.NewTransport = func(peer.Handler) engine.Transport { return hosttest.NoLinks{} }
			h.ReplaceNode(world)
			h.Connect().Send(wire.PeerPrefix)
			settings := h.Settings()
			settings.Cluster = hosttest.ClusterOf(hosttest.SelfAddr, hosttest.PeerAddr)
			if err := h.Node.Start(context.Background(), settings); err != nil {
				t.Fatal(err)
			}
			h.Kill()
		}
	})
}

// This is a test for the race detector. Operators and probes ask while the node reads its directory.
func TestStatusCanBeReadDuringStart(t *testing.T) {
	t.Parallel()
	for range hosttest.RaceRounds() / 10 {
		h := hosttest.PatientHost(t)
		settings := h.Settings()
		settings.Journal = replication.JournalIn(t.TempDir())
		started := make(chan error)
		go func() { started <- h.Node.Start(context.Background(), settings) }()
		for starting := true; starting; {
			if journal := h.Node.Status().Journal; journal.Stalled || journal.Error != "" {
				t.Errorf("a healthy start has the status %+v", journal)
			}
			select {
			case err := <-started:
				starting = false
				if err != nil {
					t.Fatal(err)
				}
			default:
				runtime.Gosched()
			}
		}
		h.MustStop()
	}
}

// closeObserver is a transport that records how many clients are connected when it is closed.
type closeObserver struct {
	hosttest.NoLinks
	node      func() *replication.Node
	connected int
}

func (l *closeObserver) Close() { l.connected = l.node().Stats().Connections }

// A stopping standby waits for its clients. The active node must not wait for its acknowledgements
// during that time.
func TestStoppingStandbyClosesLinksBeforeClients(t *testing.T) {
	t.Parallel()
	h := hosttest.PatientHost(t)
	links := &closeObserver{node: func() *replication.Node { return h.Node }}
	hosttest.StartStandby(t, h, links)
	h.Connect().Expect("P", "P")
	h.MustStop()
	if links.connected != 1 {
		t.Errorf("got %d clients when the links closed, want 1", links.connected)
	}
}
