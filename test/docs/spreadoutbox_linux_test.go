package docs

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

// An outbox serves the programs of testdata/relays, whose README has the protocol. It fails the test if a
// message is marked without a send, or is sent after a successor has sent one of its shard.
type outbox struct {
	t    *testing.T
	addr string

	mu       sync.Mutex
	messages []*message
	// newest has the greatest token with which each shard has had a send.
	newest map[string]uint64
	// paused has the tokens whose sends wait for goOn to be closed.
	paused          []uint64
	goOn            chan struct{}
	ended, returned map[uint64]bool
}

// A message is named by its index.
type message struct {
	shard string
	// pauses reports whether the first send of the message gets a late answer.
	pauses bool
	sends  int
	marked bool
}

var outboxShards = []string{"a", "b"}

func newOutbox(t *testing.T) *outbox {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	o := &outbox{t: t, addr: listener.Addr().String(), newest: map[string]uint64{}, ended: map[uint64]bool{}, returned: map[uint64]bool{}}

	var serving sync.WaitGroup
	t.Cleanup(func() {
		_ = listener.Close()
		serving.Wait()
	})
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { o.serve(conn) })
		}
	})
	return o
}

func (o *outbox) serve(conn net.Conn) {
	defer conn.Close()
	line, err := bufio.NewReader(conn).ReadString('\n')
	if err != nil {
		return // The call was aborted.
	}
	answer, pause := o.execute(strings.Fields(line))
	if pause != nil {
		select {
		case <-pause:
		case <-o.t.Context().Done():
		}
	}
	_, _ = io.WriteString(conn, strings.Join(answer, " "))
}

// execute makes a call take effect at once. If pause is not nil, the answer must wait for it.
func (o *outbox) execute(call []string) (answer []string, pause <-chan struct{}) {
	o.mu.Lock()
	defer o.mu.Unlock()
	token, _ := strconv.ParseUint(call[1], 10, 64)
	switch call[0] {
	case "next":
		for i, m := range o.messages {
			if m.shard == call[1] && !m.marked {
				answer = append(answer, strconv.Itoa(i))
			}
		}
	case "send":
		m := o.named(call[2])
		if token < o.newest[m.shard] {
			o.t.Errorf("message %s was sent beside a successor", call[2])
		}
		o.newest[m.shard] = max(o.newest[m.shard], token)
		m.sends++
		if m.pauses && m.sends == 1 {
			o.paused = append(o.paused, token)
			pause = o.goOn
		}
	case "mark":
		for _, name := range call[2:] {
			m := o.named(name)
			if m.sends == 0 {
				o.t.Errorf("message %s is lost, because it was marked without a send", name)
			}
			m.marked = true
		}
	case "ended":
		o.ended[token] = true
	case "returned":
		o.returned[token] = true
	}
	return answer, pause
}

func (o *outbox) named(name string) *message {
	i, _ := strconv.Atoi(name)
	return o.messages[i]
}

// beginBatches gives each shard four messages, and returns when its worker is sending the second.
func (o *outbox) beginBatches() {
	o.t.Helper()
	o.mu.Lock()
	o.paused, o.goOn = nil, make(chan struct{})
	for _, shard := range outboxShards {
		for i := range 4 {
			o.messages = append(o.messages, &message{shard: shard, pauses: i == 1})
		}
	}
	o.mu.Unlock()
	o.await("each shard is within a batch", func() bool { return len(o.paused) == len(outboxShards) })
}

// awaitEndOfTerms returns when the workers of that many paused batches have been told to stop.
func (o *outbox) awaitEndOfTerms(count int) {
	o.t.Helper()
	o.await(fmt.Sprint(count, " of the terms have ended"), func() bool {
		ended := slices.DeleteFunc(slices.Clone(o.paused), func(token uint64) bool { return !o.ended[token] })
		return len(ended) >= count
	})
}

// finishBatches answers the paused sends. It returns when no work of an ended term runs, and no message is left.
func (o *outbox) finishBatches() {
	o.t.Helper()
	close(o.goOn)
	o.awaitAllMarked()
	o.await("the work of each ended term has returned", func() bool {
		return !slices.ContainsFunc(o.paused, func(token uint64) bool { return o.ended[token] && !o.returned[token] })
	})
}

func (o *outbox) awaitAllMarked() {
	o.t.Helper()
	o.await("all messages are marked as sent", func() bool {
		return !slices.ContainsFunc(o.messages, func(m *message) bool { return !m.marked })
	})
}

// await allows for Java, which compiles its program first.
func (o *outbox) await(what string, holds func() bool) {
	o.t.Helper()
	must(o.t, poll.Within(o.t.Context(), time.Minute, func() error {
		o.mu.Lock()
		defer o.mu.Unlock()
		if !holds() {
			return fmt.Errorf("still waiting until %s", what)
		}
		return nil
	}))
}

// repeated returns the messages that were sent more than once.
func (o *outbox) repeated() (names []string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for i, m := range o.messages {
		if m.sends > 1 {
			names = append(names, strconv.Itoa(i))
		}
	}
	return names
}
