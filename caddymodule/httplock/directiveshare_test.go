package httplock

import (
	"bufio"
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/ports"
	"github.com/caddylock/caddylock/test/testnode"
)

func TestOneUserCannotFillTheCommonQueue(t *testing.T) {
	const user, common = "lock user/{query.id} {;max_queue 1;};", "lock /v1/* gpu {;max_queue 2;};"
	for name, directives := range map[string]string{"sorted by matcher": user + common, "in a block": common + "handle {;" + user + "}"} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, directives)
			_, finish := l.hold("/v1/?id=greedy")
			calls := []*call{l.get("/v1/?id=greedy")}
			l.awaitKey("user/greedy", 1, 1)
			l.get("/v1/?id=greedy").want(429)

			calls = append(calls, l.get("/v1/other?id=other"))
			l.awaitKey("gpu", 1, 1)
			finish()
			l.next("/v1/other").finish()
			l.next("/v1/").finish()
			wantAll(calls, 200)
		})
	}
}

func TestOneUserLeavesAShareOfTheLimitsToOthers(t *testing.T) {
	for option, places := range map[string]int{"max_buffered 4000": 3, "max_requests 7": 4} {
		t.Run(option, func(t *testing.T) {
			l, body := newLab(t, "lock user/{query.id} {;"+option+";}"), strings.Repeat("x", 1000)
			_, finishGreedy := l.hold("/?id=greedy")
			_, finishOther := l.hold("/?id=other")
			var calls []*call
			for i := range places {
				calls = append(calls, l.post("/?id=greedy", body))
				l.awaitKey("user/greedy", 1, i+1)
			}
			l.post("/?id=greedy", body).want(429)
			calls = append(calls, l.post("/?id=other", body))
			l.awaitKey("user/other", 1, 1)

			finishGreedy()
			finishOther()
			for range calls {
				l.next("/").finish()
			}
			wantAll(calls, 200)
		})
	}
}

func TestWaitingRequestsAndBodiesCountInTheMemoryBudget(t *testing.T) {
	l := newLab(t, "lock k")
	_, finish := l.hold("/")
	taken := requestmemory.Room() - 200<<10
	l.must(requestmemory.Take(taken))
	defer requestmemory.Return(taken)

	conn := l.dial("POST / HTTP/1.1\nHOST\nContent-Length: 1000000\n\n" + strings.Repeat("x", 200<<10))
	l.wantStatus(bufio.NewReader(conn), 429)

	// This leaves room for half a request. The node's own use counts too, and can change by a connection.
	rest := requestmemory.Room() - taken - requestmemory.Of(new(http.Request))/2
	l.must(requestmemory.Take(rest))
	l.get("/").want(429)
	requestmemory.Return(rest)
	l.awaitMetric("requests_total", 2, "memory")

	calls := l.queue("k", 1, 1)
	finish()
	l.next("/0").finish()
	wantAll(calls, 200)
}

func TestRequestsCountInTheMemoryBudgetWhileNoServerAnswers(t *testing.T) {
	l := newLab(t, "lock k {;servers "+ports.Free(t)+";}")
	// This node only lends its budget, which has room for one request.
	budget := requestmemory.Of(new(http.Request)) * 3 / 2
	requestmemory.Process().ShareWith(testnode.Start(t, func(s *replication.Settings) { s.Options.Memory = budget }))
	defer requestmemory.Process().ShareWith(nil)

	a, b := l.get("/"), l.get("/")
	select {
	case <-a.done:
		a.want(429)
	case <-b.done:
		b.want(429)
	}
	l.awaitMetric("requests_total", 1, "memory")
}
