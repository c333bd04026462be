package httplock

import (
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/fence"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/ports"
)

func TestRequestOutOfOrderGivesBackItsLaterKey(t *testing.T) {
	// The request holds first, and then needs second, which comes earlier in the order.
	for name, keys := range map[string]struct{ first, second, secondKey, others string }{
		"fixed keys":                   {"b", "a", "a", ""},
		"key from the request":         {"gpu", "user/{method}", "user/GET", ""},
		"fixed key inside of a prefix": {"gpu", "user/admin", "user/admin", "lock /other user/{method}"},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, fmt.Sprintf("route {;lock /both %s;lock %s;%s;}", keys.first, keys.second, keys.others))
			_, finish := l.hold("/one")
			both := l.get("/both")
			l.awaitKey(keys.secondKey, 1, 1)
			l.awaitKey(keys.first, 0, 0)
			finish()
			a := l.next("/both")
			l.awaitKey(keys.first, 1, 0)
			if lock, _, _ := l.node().Lock(keys.secondKey); a.Header.Get(fence.Header) != strconv.FormatUint(lock.Token, 10) {
				t.Errorf("got %v, want the token %d", a.Header, lock.Token)
			}
			a.finish()
			both.want(200)
		})
	}
}

func TestOppositeOrdersDoNotDeadlock(t *testing.T) {
	l := newLab(t, "route {;lock k/{query.a};lock k/{query.b};respond 204;}")
	var calls []*call
	for i := range 60 {
		calls = append(calls, l.get(fmt.Sprintf("/?a=%d&b=%d", i%3, i/3%3)))
	}
	for _, c := range calls {
		c.want(http.StatusNoContent)
	}
}

func TestRequestThatCannotRetakeItsKeyIsRefused(t *testing.T) {
	l := newLab(t, "@b path /b /both;@a path /a /both;route {;lock @b b {;wait try;};lock @a a;}")
	_, finishA := l.hold("/a")
	both := l.get("/both")
	l.awaitKey("a", 1, 1)
	_, finishB := l.hold("/b")
	finishA()
	both.want(429)
	finishB()
}

func TestSameKeyTwiceTakesTheStricterLimit(t *testing.T) {
	for name, directives := range map[string]string{
		"equal": "lock k;lock k", "looser": "lock k;lock k {;shared;}", "stricter": "lock k {;limit 2;};lock k {;wait try;}",
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, directives)
			a, finish := l.hold("/")
			l.awaitKey("k", 1, 0)
			if mode := a.Header.Get(fence.ModeHeader); mode != "exclusive" {
				t.Errorf("got the mode %q", mode)
			}
			finish()
		})
	}
}

func TestKeyIsKeptOnceWorkHasRunUnderIt(t *testing.T) {
	for name, directives := range map[string]string{
		"handle_response": "reverse_proxy /both BACKEND {;handle_response {;lock a;respond 204;};}",
		"intercept":       "intercept /both {;handle_response {;lock a;respond 204;};};reverse_proxy /both BACKEND",
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "")
			l.load("route {;lock /a a;lock /both b;" + strings.ReplaceAll(directives, "BACKEND", l.backend) + ";}")
			_, finish := l.hold("/a")
			both := l.get("/both")
			l.next("/both").finish()
			both.want(429)
			finish()
			both = l.get("/both")
			l.next("/both").finish()
			both.want(204)
		})
	}
}

func TestAuthenticationBeforeBothLocksIsNoWorkUnderThem(t *testing.T) {
	l := newLab(t, "")
	l.load("forward_auth /both " + l.backend + " {;uri /auth;};route {;lock /both b;lock a;}")
	_, finish := l.hold("/a")
	both := l.get("/both")
	l.next("/auth").finish()
	l.awaitKey("a", 1, 1)
	finish()
	l.next("/both").finish()
	both.want(200)
}

func TestStricterLockThatPassesDoesNotReplaceOneThatRefuses(t *testing.T) {
	effort.SkipUnlessFull(t, "takes 6 seconds")
	l, addr := newLab(t, ""), ports.Free(t)
	stop := l.serveRemote(addr, nil, replication.DefaultOptions())
	l.load(strings.ReplaceAll("route {;lock k {;limit 2;SERVERS;};lock /both k {;wait 2s;unavailable pass;SERVERS;};}", "SERVERS", "lease 8s;servers "+addr))
	holder := l.remote.Connect(replication.Caller{})
	defer holder.Close()
	nodetest.NewCaller(t, holder).Acquire("30/2", "k")
	both := l.get("/both")
	l.awaitKey("k", 1, 1)
	stop()
	both.want(503)
}

func TestSameKeyTwiceTakesOneSlot(t *testing.T) {
	l := newLab(t, "route {;lock k {;limit 4;};lock k {;limit 2;};}")
	_, finish := l.hold("/")
	l.awaitKey("k", 1, 0)
	finish()
}
