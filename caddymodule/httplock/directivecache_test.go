package httplock

import (
	"net/http"
	"strings"
	"testing"

	"github.com/caddyserver/caddy/v2"
	"github.com/caddyserver/caddy/v2/caddyconfig/httpcaddyfile"
	"github.com/caddyserver/caddy/v2/modules/caddyhttp"
)

// cacheStandIn has the name of the plugin cache-handler, and its place in the order of directives.
type cacheStandIn struct{}

func init() {
	caddy.RegisterModule(cacheStandIn{})
	httpcaddyfile.RegisterHandlerDirective("cache", func(httpcaddyfile.Helper) (caddyhttp.MiddlewareHandler, error) {
		return cacheStandIn{}, nil
	})
	httpcaddyfile.RegisterDirectiveOrder("cache", httpcaddyfile.Before, "rewrite")
}

func (cacheStandIn) CaddyModule() caddy.ModuleInfo {
	return caddy.ModuleInfo{ID: "http.handlers.cache", New: func() caddy.Module { return new(cacheStandIn) }}
}

func (cacheStandIn) ServeHTTP(w http.ResponseWriter, r *http.Request, next caddyhttp.Handler) error {
	return next.ServeHTTP(w, r)
}

func TestOnlyALockThatLingersBehindACacheLogsAWarning(t *testing.T) {
	l := newLab(t, "")
	for directives, want := range map[string]int{
		"cache;lock k":                                     1,
		"lock k;cache":                                     1, // Caddy sorts the cache first.
		"cache;lock /v1/* k":                               1,
		"cache /v1/*;lock k":                               1,
		"cache;lock k {;linger 5s;}":                       1,
		"cache;lock k {;hold_until_answered;}":             1,
		"cache;route {;lock k;}":                           1,
		"cache;handle /v1/* {;route {;lock k;};}":          1,
		"handle /v1/* {;cache;lock k;}":                    1,
		"route {;lock a;cache;lock k;}":                    1,
		"cache;lock a {;linger off;};lock k":               1,
		"cache;lock a;lock k":                              2,
		"lock k":                                           0,
		"cache;lock k {;linger off;}":                      0,
		"route {;lock k;cache;}":                           0,
		"route {;route {;lock k;};cache;}":                 0,
		"handle /a/* {;cache;};handle {;lock k;}":          0,
		"handle /a/* {;cache;respond a;};route {;lock k;}": 0,
		"cache;};http://other.test:PORT {;lock k":          0,
		"lock k;};http://other.test:PORT {;cache":          0,
	} {
		before := len(l.log())
		_, port, _ := strings.Cut(l.addr, ":")
		l.load(strings.ReplaceAll(directives, "PORT", port))
		log := l.log()[before:]
		if strings.Count(log, "directive-problem") != want || strings.Count(log, "write 'linger off'") != want {
			t.Errorf("%s: got the log\n%s\nwant %d warnings", directives, log, want)
		}
	}
}
