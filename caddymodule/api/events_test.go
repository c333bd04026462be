package api

import (
	"bufio"
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/poll"
)

// follow reads events until its context ends. The channel is closed with the stream.
func (s *server) follow(ctx context.Context, query string) <-chan adminapi.Event {
	s.t.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, s.http.URL+"/lock/events"+query, http.NoBody)
	if err != nil {
		s.t.Fatal(err)
	}
	resp, err := s.http.Client().Do(r)
	if err != nil {
		s.t.Fatal(err)
	}
	if kind := resp.Header.Get("Content-Type"); resp.StatusCode != http.StatusOK || kind != "text/event-stream" {
		s.t.Fatalf("status %d, %s", resp.StatusCode, kind)
	}
	if !resp.Close {
		s.t.Error("connection is reusable despite its write deadline, want Connection: close")
	}
	if got := resp.Header.Get("X-Accel-Buffering"); got != "no" {
		s.t.Errorf("X-Accel-Buffering is %q, want no, or nginx holds the events back", got)
	}
	events := make(chan adminapi.Event)
	go func() {
		defer close(events)
		defer func() { _ = resp.Body.Close() }()
		for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
			if data, ok := strings.CutPrefix(lines.Text(), "data: "); ok {
				var e adminapi.Event
				if err := json.Unmarshal([]byte(data), &e); err != nil {
					s.t.Errorf("%s: %v", data, err)
				}
				select {
				case events <- e:
				case <-ctx.Done():
				}
			}
		}
	}()
	return events
}

// next returns the next event of a stream, which must not end.
func next(t *testing.T, events <-chan adminapi.Event) adminapi.Event {
	t.Helper()
	select {
	case e, ok := <-events:
		if !ok {
			t.Fatal("the stream has ended")
		}
		return e
	case <-time.After(testTimeout):
		t.Fatal("timed out waiting for an event")
	}
	return adminapi.Event{}
}

func wantEnd(t *testing.T, events <-chan adminapi.Event) {
	t.Helper()
	late := time.After(testTimeout)
	for {
		select {
		case _, ok := <-events:
			if !ok {
				return
			}
		case <-late:
			t.Fatal("timed out waiting for the stream to end")
		}
	}
}

func TestEventsReportGrantsAndReleases(t *testing.T) {
	s := newServer(t)
	all, forced := s.follow(t.Context(), "?prefix=a/"), s.follow(t.Context(), "?kinds=forced,expired")
	if e := next(t, all); e.Event != "role" || e.RoleEvent == nil || e.Role != "active" || e.Generation == 0 {
		t.Errorf("got %+v, want the role event first", e)
	}
	s.acquire("b")
	lock := s.acquire("a/1")
	if e := next(t, all); e.Event != "granted" || e.LockEvent == nil || e.Text != "a/1" || e.Token != lock.Token() || e.Holder.Client == "" {
		t.Errorf("got %+v, %+v; want the grant of a/1", e, e.LockEvent)
	}
	if err := lock.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
	if e := next(t, all); e.Event != "released" || e.Token != lock.Token() {
		t.Errorf("got %+v, %+v; want the release of a/1", e, e.LockEvent)
	}
	lock = s.acquire("a/2")
	if _, err := s.node.ForceRelease("a/2", lock.Token()); err != nil {
		t.Fatal(err)
	}
	if e := next(t, forced); e.Event != "forced" || e.Text != "a/2" || e.Token != lock.Token() {
		t.Errorf("got %+v, %+v; want the force-release of a/2", e, e.LockEvent)
	}
}

func TestConflictEventNamesBothHolders(t *testing.T) {
	text := string(appendEvent(nil, 7, eventOf(&replication.Event{
		Kind: replication.EventConflict, Key: "k", Token: 1 << 60, LostToken: 1<<60 - 1,
		Owner: lockcore.Owner{Client: "a"}, LostOwner: lockcore.Owner{Client: "b"},
	})))
	for _, want := range []string{`"event":"conflict"`, `"token":"1152921504606846976","holder":{"client":"a"`,
		`"lost":{"token":"1152921504606846975","holder":{"client":"b"`} {
		if !strings.Contains(text, want) {
			t.Errorf("%s lacks %s", text, want)
		}
	}
}

// Caddy's admin endpoint has a read timeout. Other servers may also have a write timeout.
func TestEventsOutliveServerTimeouts(t *testing.T) {
	s := newServer(t)
	const timeout = 5 * time.Second
	strict := httptest.NewUnstartedServer(s.http.Config.Handler)
	strict.Config.ReadTimeout, strict.Config.WriteTimeout = timeout, timeout
	strict.Start()
	t.Cleanup(strict.Close)
	s.http = strict
	events := s.follow(t.Context(), "?kinds=granted")
	begin := time.Now()
	poll.Until(t, "an event arrives after the timeouts", func() bool {
		isLate := time.Since(begin) > timeout+time.Second
		lock := s.acquire("k")
		next(t, events)
		if err := lock.Release(t.Context()); err != nil {
			t.Fatal(err)
		}
		return isLate
	})
}

func TestEventsEndWithTheNode(t *testing.T) {
	s := newServer(t)
	events := s.follow(t.Context(), "")
	_ = s.locks.Close(t.Context())
	s.stop()
	wantEnd(t, events)
}

func TestEventsEndWhenTheServerShutsDown(t *testing.T) {
	s := newServer(t)
	streams := []<-chan adminapi.Event{s.follow(t.Context(), ""), s.follow(t.Context(), ""), s.follow(t.Context(), "")}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	if err := s.http.Config.Shutdown(ctx); err != nil {
		t.Errorf("the server cannot shut down: %v", err)
	}
	for _, events := range streams {
		wantEnd(t, events)
	}
	s.handler.EndStreams() // Caddy ends the streams in both ways.
}

func TestEventBurstKeepsOrderAndReportsOverflow(t *testing.T) {
	s := newServer(t)
	const buffer = 2*maxBatch + 10
	watcher := s.node.Watch(replication.Watch{Buffer: buffer, Wants: func(e *replication.Event) bool { return e.Kind != replication.EventRole }})
	defer watcher.Close()
	for i := range cap(watcher.C) + 1 {
		s.acquire(strconv.Itoa(i))
	}
	w := httptest.NewRecorder()
	(&stream{w, http.NewResponseController(w)}).pump(t.Context(), nil, watcher, func() bool { return true })
	rest, found := w.Body.String(), false
	for i := range cap(watcher.C) {
		if _, rest, found = strings.Cut(rest, `"key":"`+strconv.Itoa(i)+`"`); !found {
			t.Fatalf("grant %d is missing or out of order", i)
		}
	}
	if !strings.Contains(rest, "event: "+adminapi.Missed) {
		t.Errorf("the stream does not report the overflow: it ends with %q", rest)
	}
}

// A stalled reader must block neither the node nor the server's shutdown.
func TestStalledEventReaderIsDisconnected(t *testing.T) {
	s := newServer(t)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.http.URL+"/lock/events", http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := s.http.Client().Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = resp.Body.Close() }()
	key := strings.Repeat("\x1b", 1000) // Its JSON is six times as long, so few events fill the sockets.
	poll.Until(s.t, "the reader is disconnected", func() bool {
		for range 500 {
			lock, err := s.locks.Acquire(t.Context(), key, client.WithoutRenewal())
			if err != nil {
				t.Fatal(err)
			}
			if err := lock.Release(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		return s.handler.streams.Load() == 0
	})
}

// watchSpy passes on the watchers that a handler opens.
type watchSpy struct {
	Node
	opened chan *replication.Watcher
}

func (n watchSpy) Watch(watch replication.Watch) *replication.Watcher {
	watcher := n.Node.Watch(watch)
	n.opened <- watcher
	return watcher
}

func TestStreamClosesWatcherWhenReaderLeaves(t *testing.T) {
	s := newServer(t)
	spy := watchSpy{s.node, make(chan *replication.Watcher, 1)}
	gone, cancel := context.WithCancel(t.Context())
	cancel()
	r := httptest.NewRequestWithContext(gone, http.MethodGet, "/events?kinds=forced", nil)
	New(Config{Node: func() (Node, error) { return spy, nil }}).ServeHTTP(httptest.NewRecorder(), r)
	select {
	case e, open := <-(<-spy.opened).C:
		if open {
			t.Errorf("unexpected event %+v", e)
		}
	default:
		t.Error("the watcher is still open")
	}
}

func TestEventStreamsAreLimited(t *testing.T) {
	s := newServer(t)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	for range maxStreams {
		s.follow(ctx, "")
	}
	s.wantError(http.MethodGet, "/lock/events", http.StatusServiceUnavailable, "limit of 100 event streams reached; close one first")
	cancel()
	poll.Until(s.t, "all streams are closed", func() bool { return s.handler.streams.Load() == 0 })
	s.follow(t.Context(), "")
}
