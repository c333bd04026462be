package api

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/replication"
)

const (
	// maxStreams limits a handler's concurrent event streams.
	maxStreams = 100
	// eventBuffer limits the events queued for one stream. An overflow ends the stream.
	eventBuffer = 4096
	// maxBatch is about how many events are written at once.
	maxBatch = 100
	// heartbeat is the keep-alive interval of a stream. Proxies close connections that are idle for
	// a minute, and some do so sooner.
	heartbeat = 15 * time.Second
	// writeTimeout is how long a client may block a write. It also bounds how long a client can
	// delay the server's shutdown, for which Caddy allows 10 seconds.
	writeTimeout = 3 * time.Second
	// reconnectAfter is how long a browser waits before it reopens a stream.
	reconnectAfter = 2 * time.Second
)

// EndStreams ends all current and future event streams, which would otherwise block the server's
// shutdown. [http.Server.Shutdown] triggers it automatically.
func (h *Handler) EndStreams() { h.end() }

// endWithServer arranges for the streams to end when r's server shuts down.
func (h *Handler) endWithServer(r *http.Request) {
	if server, ok := r.Context().Value(http.ServerContextKey).(*http.Server); ok {
		h.registered.Do(func() { server.RegisterOnShutdown(h.end) })
	}
}

// serveEvents streams events until the client leaves or falls behind, the node stops, or the server
// shuts down.
func (h *Handler) serveEvents(v *view, w http.ResponseWriter, r *http.Request) error {
	watch, err := parseWatch(r)
	if err != nil {
		return err
	}
	defer h.streams.Add(-1)
	if h.streams.Add(1) > maxStreams {
		return errorf(http.StatusServiceUnavailable, "limit of %d event streams reached; close one first", maxStreams)
	}
	h.endWithServer(r)
	watcher := v.watch(watch)
	defer watcher.Close()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	w.Header().Set("X-Accel-Buffering", "no") // Otherwise nginx holds the events back until its buffer is full.
	if r.ProtoMajor == 1 {
		w.Header().Set("Connection", "close") // The final write deadline prevents reuse.
	}
	s := &stream{w, http.NewResponseController(w)}
	// Bound the writes that the server makes after the handler returns.
	defer s.setWriteDeadline()
	s.pump(r.Context(), h.ending, watcher, func() bool { return h.stillAuthorized(v, r) })
	return nil
}

// notable is a pseudo-kind that selects the events of interest to an operator.
const notable = "notable"

var eventKinds = []string{"granted", "released", "expired", "forced", "conflict", "role", notable}

// parseWatch parses the request's event filter. Role events have no key and match any prefix.
func parseWatch(r *http.Request) (replication.Watch, error) {
	watch := replication.Watch{Buffer: eventBuffer}
	p, err := parseParameters(r, "prefix", "kinds")
	if err != nil {
		return watch, err
	}
	prefix, kinds := p.Get("prefix"), strings.FieldsFunc(p.Get("kinds"), func(r rune) bool { return r == ',' || r == ' ' })
	watch.Notable = len(kinds) > 0
	for _, kind := range kinds {
		switch {
		case !slices.Contains(eventKinds, kind):
			return watch, errorf(http.StatusBadRequest, "unknown event kind %q; choose from %s", kind, strings.Join(eventKinds, ","))
		case kind != notable && kind != "forced" && kind != "conflict" && kind != "role":
			watch.Notable = false
		}
	}
	watch.Wants = func(e *replication.Event) bool {
		return (e.Kind == replication.EventRole || strings.HasPrefix(e.Key, prefix)) &&
			(len(kinds) == 0 || slices.Contains(kinds, string(e.Kind)) || e.Notable() && slices.Contains(kinds, notable))
	}
	return watch, nil
}

// stream writes server-sent events.
type stream struct {
	w       http.ResponseWriter
	control *http.ResponseController
}

// pump writes events until the stream ends or authorized returns false.
func (s *stream) pump(ctx context.Context, ending <-chan struct{}, watcher *replication.Watcher, authorized func() bool) {
	ticker := time.NewTicker(heartbeat)
	defer ticker.Stop()
	text := fmt.Appendf(nil, "retry: %d\n\n", reconnectAfter.Milliseconds())
	for s.write(text) == nil {
		text = text[:0]
		select {
		case <-ctx.Done():
			return
		case <-ending:
			return
		case <-ticker.C:
			if !authorized() {
				return
			}
			text = append(text, ":\n\n"...)
		case e, ok := <-watcher.C:
			if !ok {
				if watcher.Slow() {
					_ = s.write(appendEvent(nil, 0, adminapi.Event{Event: adminapi.Missed, Time: time.Now().UTC()}))
				}
				return
			}
			if !authorized() {
				return
			}
			text = appendEvent(text, e.ID, eventOf(&e))
			for range min(len(watcher.C), maxBatch) {
				if e, ok = <-watcher.C; ok {
					text = appendEvent(text, e.ID, eventOf(&e))
				}
			}
		}
	}
}

func (s *stream) setWriteDeadline() { _ = s.control.SetWriteDeadline(time.Now().Add(writeTimeout)) }

func (s *stream) write(text []byte) error {
	s.setWriteDeadline()
	// With HTTP/2, an expired deadline resets the stream even if no write is pending.
	defer func() { _ = s.control.SetWriteDeadline(time.Time{}) }()
	if _, err := s.w.Write(text); err != nil {
		return err
	}
	return s.control.Flush()
}

func appendEvent(text []byte, id uint64, e adminapi.Event) []byte {
	data, err := json.Marshal(e)
	if err != nil {
		panic(err) // An Event always marshals.
	}
	return fmt.Appendf(text, "id: %d\nevent: %s\ndata: %s\n\n", id, e.Event, data)
}

func eventOf(e *replication.Event) adminapi.Event {
	event := adminapi.Event{Event: string(e.Kind), Time: e.Time.UTC().Truncate(time.Millisecond)}
	if e.Kind == replication.EventRole {
		event.RoleEvent = &adminapi.RoleEvent{Role: string(e.Role), Active: e.Active, Generation: e.Generation}
		return event
	}
	event.LockEvent = &adminapi.LockEvent{Key: adminapi.KeyOf(e.Key), Token: e.Token, Holder: ownerOf(e.Owner), Waiters: e.Waiters, For: adminapi.Seconds(e.For)}
	event.ForcedBy = e.ForcedBy
	if e.By != nil {
		event.By = new(ownerOf(*e.By))
	}
	if e.Kind == replication.EventConflict {
		event.Lost = &adminapi.LostLock{Token: e.LostToken, Holder: ownerOf(e.LostOwner)}
	} else {
		event.Sharing = sharingOf(e.Limit)
	}
	return event
}
