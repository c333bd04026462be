package api

import (
	"context"
	"net/http"
	"sync"
	"time"
)

const (
	// maxOrdinaryLimit is the greatest "limit" that the commands and the status page ask for.
	maxOrdinaryLimit = 1000
	// maxViewerRequests limits a viewer's requests in a lane, including those that wait.
	maxViewerRequests = 1000
	// maxTurnWait is how long a request waits for its turn.
	maxTurnWait = 30 * time.Second
)

// lane bounds the memory of responses by letting requests take turns. A request needs two:
//
//   - One of its viewer's turns, until the response is sent. So a slow reader delays only the requests of
//     its own team or operator.
//   - One of the turns that all viewers share, until the response is encoded. Building a response takes
//     several times the memory of its text, but does not depend on the reader.
//
// The questions of peers take no turns in a lane. The asking node holds one for each, and two nodes would
// otherwise wait for each other. See also poolAnswers.
type lane struct {
	turnsPerViewer int
	building       turns

	mu     sync.Mutex
	queues map[viewerID]*viewerQueue
}

// poolAnswers limits the lists of pools that this process builds for its peers at once. Each open status page
// of a standby asks for that list, so the lanes of all nodes together could overwhelm the active one. An
// answer asks no other node, so these turns cannot deadlock.
var poolAnswers = make(turns, 2)

// viewerID names an operator or a client.
type viewerID struct {
	name     string
	isClient bool
}

// viewerQueue exists while a viewer has requests in a lane.
type viewerQueue struct {
	turns    turns
	requests int
}

// newLanes returns two lanes, so that a team's export does not delay its page and its commands.
func newLanes() (ordinary, large *lane) {
	ordinary = &lane{turnsPerViewer: 8, building: make(turns, 12), queues: map[viewerID]*viewerQueue{}}
	large = &lane{turnsPerViewer: 1, building: make(turns, 1), queues: map[viewerID]*viewerQueue{}}
	return ordinary, large
}

// laneOf returns nil for a request that must never wait: a change, a stream, or what "caddylock status"
// asks for.
func (h *Handler) laneOf(r *http.Request) *lane {
	if r.Method != http.MethodGet {
		return nil
	}
	switch r.URL.EscapedPath() {
	case "/events", "/status", "/contended", "/denials":
		return nil
	}

	limit, _ := parameters{r.URL.Query()}.number("limit", 0, maxPageSize) // The route reports the error.
	if limit > maxOrdinaryLimit {
		return h.large
	}
	return h.ordinary
}

// inTurn makes a route wait for its turns.
func (l *lane) inTurn(serve serveFunc) serveFunc {
	return func(v *view, w http.ResponseWriter, r *http.Request) error {
		viewer := viewerID{v.operator.Name, v.operator.IsClient}
		own, requests := l.join(viewer)
		defer l.leave(viewer)
		if requests > maxViewerRequests {
			return errorf(http.StatusTooManyRequests, "limit of %d such requests at once reached; wait for your earlier ones", maxViewerRequests)
		}

		ctx, cancel := context.WithTimeout(r.Context(), maxTurnWait)
		defer cancel()
		if !own.take(ctx) {
			return errorf(http.StatusTooManyRequests, "timed out after %s behind your earlier requests; send fewer at once, or read the responses faster", maxTurnWait)
		}
		defer own.release()
		if !l.building.take(ctx) {
			return errorf(http.StatusTooManyRequests, "timed out after %s behind other requests; try again later", maxTurnWait)
		}
		built := sync.OnceFunc(l.building.release)
		defer built()

		return serve(v, notifyingWriter{w, built}, r)
	}
}

// join counts a request. It returns the viewer's turns, and how many requests the viewer now has.
func (l *lane) join(viewer viewerID) (own turns, requests int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := l.queues[viewer]
	if queue == nil {
		queue = &viewerQueue{turns: make(turns, l.turnsPerViewer)}
		l.queues[viewer] = queue
	}
	queue.requests++
	return queue.turns, queue.requests
}

func (l *lane) leave(viewer viewerID) {
	l.mu.Lock()
	defer l.mu.Unlock()
	queue := l.queues[viewer]
	queue.requests--
	if queue.requests == 0 {
		delete(l.queues, viewer)
	}
}

// turns is a semaphore.
type turns chan struct{}

// take reports whether it got a turn. It takes a free one even if ctx has ended, because a client that
// has only closed its sending side, as netcat does, still reads the response.
func (t turns) take(ctx context.Context) bool {
	select {
	case t <- struct{}{}:
		return true
	default:
	}

	select {
	case t <- struct{}{}:
		return true
	case <-ctx.Done():
		return false
	}
}

func (t turns) release() { <-t }

// notifyingWriter calls beforeWrite before each write.
type notifyingWriter struct {
	http.ResponseWriter
	beforeWrite func()
}

func (w notifyingWriter) Write(data []byte) (int, error) {
	w.beforeWrite()
	return w.ResponseWriter.Write(data)
}

// Unwrap lets an [http.ResponseController] set deadlines.
func (w notifyingWriter) Unwrap() http.ResponseWriter { return w.ResponseWriter }
