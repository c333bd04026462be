package httplock

import (
	"fmt"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// queue sends n requests for /0, /1 and so on, which wait in that order behind the holders of key.
func (l *lab) queue(key string, holders, n int) (calls []*call) {
	l.t.Helper()
	for i := range n {
		calls = append(calls, l.post(fmt.Sprint("/", i), "prompt"))
		l.awaitKey(key, holders, i+1)
	}
	return calls
}

// nextAny returns the next request at a back end, whatever its path.
func (l *lab) nextAny() *arrival {
	l.t.Helper()
	poll.Until(l.t, "a back end has a request", func() bool { return len(l.arrivals) > 0 })
	return <-l.arrivals
}

func wantAll(calls []*call, status int) {
	for _, c := range calls {
		c.lab.t.Helper()
		c.want(status)
	}
}

func TestReloadKeepsRunningAndWaitingRequests(t *testing.T) {
	const before = "lock k"
	for name, after := range map[string]string{
		"same": before, "without the directive": "vars a b", "other servers": "lock /new k {;servers " + ports.Free(t) + ";}",
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, before)
			node := l.node()
			_, finish := l.hold("/first")
			second := l.post("/second", "prompt")
			l.awaitKey("k", 1, 1)
			l.load(after)
			l.remote = node
			l.awaitKey("k", 1, 1)
			finish()
			a := l.next("/second")
			l.awaitKey("k", 1, 0)
			l.remote = nil
			a.finish()
			second.want(200)
			l.must(caddy.Stop())
			poll.Until(l.t, "the node has stopped", func() bool { return l.node() == nil })
		})
	}
}

func TestWaitersAreServedInOrderByTheCurrentConfiguration(t *testing.T) {
	const site = "log;encode gzip;header +X-Colour COLOUR;request_header +X-Colour COLOUR;rewrite /COLOUR{path};lock colour {;max_queue 3;}"
	inEachProtocol(t, strings.ReplaceAll(site, "COLOUR", "blue"), func(t *testing.T, l *lab) {
		first := l.get("/")
		running := l.next("/blue/")
		calls := l.queue("colour", 1, 3)

		l.backend = l.addBackend()
		l.load(strings.ReplaceAll(site, "COLOUR", "red"))
		l.load(strings.ReplaceAll(site, "COLOUR", "green"))
		running.finish()
		first.want(200)

		for i, c := range calls {
			a := l.next(fmt.Sprint("/green/", i))
			l.awaitKey("colour", 1, 2-i)
			a.finish()
			got := fmt.Sprint(a.backend(), a.Header["X-Colour"], a.body, c.want(200).Header["X-Colour"])
			if want := l.backend + "[green]prompt[green]"; got != want {
				t.Errorf("got %s, want %s", got, want)
			}
		}
		l.awaitMetric("requests_total", 4)
		poll.Until(t, "each waiter is logged once", func() bool { return strings.Count(l.log(), `"method":"POST"`) == 3 })
	})
}

func TestWaiterKeepsAllItsSlotsIfAnotherReloadComesWhileItStartsOver(t *testing.T) {
	const locks = "lock /0 a;lock b {;wait 1h;};"
	l := newLab(t, locks)
	_, finish := l.hold("/")
	calls := l.queue("b", 1, 1)

	l.load(locks + "forward_auth " + l.backend + " {;uri /login;}")
	finish()
	login := l.next("/login")
	l.load(locks)
	login.finish()

	l.next("/0").finish()
	wantAll(calls, 200)
}

func TestWaiterMustPassTheLoginThatAReloadAdds(t *testing.T) {
	l := newLab(t, "lock k")
	_, finish := l.hold("/")
	calls := l.queue("k", 1, 1)
	l.load("basic_auth {;alice $2a$04$3TfKkYp24P8lg0wCH95CAOpYjgQ/EuBVtcoiPzOZam1p0KxdaXqjG;};lock k")
	finish()
	wantAll(calls, 401)
}

func TestWaiterThatCannotStartOverIsToldToRetry(t *testing.T) {
	l := newLab(t, "")
	site := "lock /first k;reverse_proxy /work " + l.backend + " {;handle_response {;lock k;respond 204;};}"
	l.load(site)
	_, finish := l.hold("/first")
	worked := l.get("/work")
	l.next("/work").finish()
	l.awaitKey("k", 1, 1)

	l.load(site)
	finish()
	if body := worked.want(503).body; !strings.Contains(body, "reconfigured") {
		t.Errorf("got %q", body)
	}
}

func TestWaiterInANamedRouteStartsOverOnlyIfNoBackEndHasAnswered(t *testing.T) {
	l := newLab(t, "")
	site := fmt.Sprintf(`&(locked) {;route {;lock k;respond 204;};}
		http://%s {
			lock /first k
			invoke /direct locked
			reverse_proxy /work %s {;handle_response {;invoke locked;};}
			reverse_proxy %[2]s
		}`, l.addr, l.backend)
	l.must(l.loadSite(site))
	_, finish := l.hold("/first")
	direct := l.get("/direct")
	worked := l.get("/work")
	l.next("/work").finish()
	l.awaitKey("k", 1, 2)

	l.must(l.loadSite(strings.Replace(site, "lock /first k", "respond /work repeated", 1)))
	finish()
	direct.want(204)
	worked.want(503)
}

func TestLoweredLimitAppliesToRequestsThatWaitAlready(t *testing.T) {
	l := newLab(t, "lock k {;limit 2;max_queue 3;}")
	_, finishFirst := l.hold("/first")
	_, finishSecond := l.hold("/second")
	calls := l.queue("k", 2, 3)

	l.load("lock k {;max_queue 1;}")
	finishFirst()
	l.awaitKey("k", 1, 3)
	finishSecond()
	for i := range calls {
		a := l.nextAny()
		l.awaitKey("k", 1, 2-i)
		a.finish()
	}
	wantAll(calls, 200)
}

func TestBodyOfARequestThatStartsOverCountsOnce(t *testing.T) {
	l := newLab(t, "lock k {;limit 2;max_buffered 6;}")
	_, finishFirst := l.hold("/first")
	_, finishSecond := l.hold("/second")
	calls := l.queue("k", 2, 1)

	l.load("lock k {;max_buffered 6;}")
	finishFirst()
	poll.Until(t, "the request waits with the new limit", func() bool {
		_, queue, _ := l.node().Lock("k")
		return len(queue) == 1 && queue[0].Limit != 2
	})
	finishSecond()
	l.next("/0").finish()
	wantAll(calls, 200)
}

func TestRaisedLimitAppliesWhileRequestsRun(t *testing.T) {
	for _, limit := range []int{1, 2} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			l := newLab(t, fmt.Sprintf("lock k {;limit %d;}", limit))
			for range limit {
				_, finish := l.hold("/stream")
				defer finish()
			}
			calls := l.queue("k", limit, 5-limit)

			l.load("lock k {;limit 4;}")
			l.awaitKey("k", 4, 1)
			for range calls {
				l.nextAny().finish()
			}
			wantAll(calls, 200)
		})
	}
}

func TestReloadGivesNoWriterTheLimitOfTheReaders(t *testing.T) {
	const readers = "lock /read doc {;limit 5;wait 100ms;}"
	l := newLab(t, readers+";lock /write doc")
	_, finish := l.hold("/write")
	if l.tryLoad("lock doc {;limit 9;};lock x {;hash;}") == nil {
		t.Fatal("a bad configuration has loaded")
	}
	l.load(readers)
	l.get("/read").want(429)
	finish()
}
