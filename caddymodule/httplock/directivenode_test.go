package httplock

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/ports"
)

func TestSiteIsPrivateUntilItHasADoor(t *testing.T) {
	for name, c := range map[string]struct {
		hasListener bool
		directives  string
		want        time.Duration
	}{
		"only the directive": {want: 7 * time.Second},
		"a lock listener":    {hasListener: true},
		"lock_api":           {directives: apiDirectives},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLab(t, "")
			if c.hasListener {
				l.global = "layer4 {;" + ports.Free(t) + " {;route {;lock;};};}"
			}
			l.load("lock k {;lease 7s;};" + c.directives)
			if got := l.node().Options().RequestLease; got != c.want {
				t.Errorf("the node's request lease is %s, want %s", got, c.want)
			}
		})
	}
}

func TestDirectiveObeysRulesForReadersAndPools(t *testing.T) {
	l := newLab(t, "")
	l.global = "lock {;access {;allow acquire_shared doc pool/*;allow acquire gpu*;limit 2 pool/* gpu;limit 3 pool/big*;};}"
	for directive, want := range map[string]string{
		"lock doc":                         "add 'allow acquire doc'",
		"lock doc {;limit 3;}":             "add 'limit 3 doc'",
		"lock gpu":                         "write 'limit 2' in the directive",
		"lock gpu {;shared;}":              "'limit 2 gpu' fixes",
		"lock pool/{query.id} {;limit 4;}": "'limit 2 pool/*' fixes",
	} {
		if err := l.tryLoad(directive); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", directive, err, want)
		}
	}
	l.load("lock /doc doc {;shared;};lock /big pool/{query.id} {;limit 3;};lock /pool pool/{query.id} {;limit 2;max_queue 5;}")
	_, first := l.hold("/pool?id=a")
	_, second := l.hold("/pool?id=a")
	third := l.get("/pool?id=a")
	l.awaitKey("pool/a", 2, 1)
	first()
	l.next("/pool").finish()
	third.want(200)
	second()
}

func TestAnonymousDirectiveLeavesHalfOfItsQuotaAndLogsItsLimit(t *testing.T) {
	l := newLab(t, "")
	l.global = "lock {;access {;allow acquire k;quota anonymous {;max_waiters 2;};};}"
	l.load("lock k")
	_, finish := l.hold("/")
	waiter := l.get("/")
	l.awaitKey("k", 1, 1)
	for range 3 {
		l.get("/").want(429)
	}
	if n := strings.Count(l.log(), `"event":"limit-reached","limit":"max_requests","key":"k"`); n != 1 {
		t.Errorf("got %d lines about the limit, want 1:\n%s", n, l.log())
	}
	lock, _, _ := l.node().Lock("k")
	if id := lock.Holder.Client; !wire.IsIndependent(id) || !strings.HasPrefix(wire.ClientName(id), "caddy-request") {
		t.Errorf("the holder is %+v, want an independent client with a name", lock.Holder)
	}
	finish()
	l.next("/").finish()
	waiter.want(200)
}

func TestUnusualKeyOfDirectiveIsWarnedOf(t *testing.T) {
	l := newLab(t, "lock /a user/{query.id}-{query.n};lock /b jobs/*")
	if log := l.log(); strings.Count(log, "option-unusual") != 1 || !strings.Contains(log, "is not a wildcard") {
		t.Errorf("want one warning about jobs/*, got\n%s", log)
	}
	if err := l.tryLoad("lock gpu // why"); err == nil || !strings.Contains(err.Error(), "start a comment with #") {
		t.Errorf("got %v, want advice on comments", err)
	}
}

func TestDirectiveReadsValuesInJSONLikeOtherOptions(t *testing.T) {
	t.Parallel()
	for fields, want := range map[string]string{
		`"max_body":"1.5MB","limit":"010"`: "1500000 10 ",
		`"max_body":1e3,"wait":3e10`:       "1000 0 30s",
		`"max_body":"1,5MB"`:               "has a comma",
		`"max_body":"1.000"`:               "such as 1000",
		`"max_body":1.5`:                   "expected a size",
		`"wait":30`:                        `write "30s" for seconds`,
	} {
		var d Directive
		err := d.UnmarshalJSON([]byte("{" + fields + "}"))
		if got := fmt.Sprint(d.MaxBody, " ", d.Limit, " ", d.Wait, " ", err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", fields, got, want)
		}
	}
}
