package lockapi

import (
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

func TestLockIsAcquiredRenewedAndReleased(t *testing.T) {
	run(t, nil, func(s *server) {
		a := s.want(200, "POST /k?lease=10s")
		if a.Key != "k" || a.Lease != 10 || a.Token == "" || a.Header().Get("Fencing-Token") != a.Token {
			s.Errorf("got %v %s, want the key, the lease and the token twice", a.Header(), a.Body)
		}
		if b := s.want(200, "PATCH /k?lease=1m&token="+a.Token); b.Token != a.Token || b.Lease != 60 {
			s.Errorf("got %s, want the same token for 60 seconds", b.Body)
		}
		time.Sleep(59 * time.Second)
		s.port().Expect("Q k", "Q "+a.Token+" 1 0 k")
		s.wantProblem(409, "taken", "DELETE /k?token=1")
		s.want(204, "DELETE /k?token="+a.Token)
		s.wantProblem(409, "not-held", "DELETE /k?token="+a.Token)
		s.wantState(0, 0)
	})
}

func TestLostLockCannotBeRenewed(t *testing.T) {
	run(t, nil, func(s *server) {
		renewal := "PATCH /k?lease=1s&token=" + s.want(200, "POST /k").Token
		time.Sleep(30 * time.Second)
		s.wantProblem(409, "not-held", renewal)
		s.want(200, "POST /k")
		s.wantProblem(409, "taken", renewal)
	})
}

func TestConflictNamesTheHolderButNotItsToken(t *testing.T) {
	run(t, nil, func(s *server) {
		since, token := time.Now(), s.want(200, "POST /k?name=release-job@web3&lease=10s").Token
		for _, c := range []struct {
			query, retryAfter string
			heldFor           float64
		}{{"", "5", 0}, {"?wait=0", "5", 0}, {"?wait=7.5", "3", 7.5}} {
			a := s.wantProblem(409, "taken", "POST /k"+c.query)
			if a.Holder.Name != "release-job@web3" || !a.Holder.Since.Equal(since) || a.Holder.HeldFor != c.heldFor ||
				!strings.Contains(a.Detail, "release-job on web3") || strings.Contains(a.Body.String(), token) || a.Header().Get("Retry-After") != c.retryAfter {
				s.Errorf("got %v %s, want %+v", a.Header(), a.Body, c)
			}
		}
		if a := s.want(200, "GET /k"); a.Holder.Token != token || a.Header().Get("Cache-Control") != "no-store" {
			s.Errorf("got %v %s, want the token, not to be cached", a.Header(), a.Body)
		}
	})
}

func TestQueueIsSharedWithTheLockPort(t *testing.T) {
	run(t, nil, func(s *server) {
		port := s.port()
		token := port.Acquire("3600", "k")
		first, _ := s.start("POST /k?wait=forever")
		time.Sleep(10 * time.Minute) // Far beyond client_timeout.
		port.Send("A 60 0 k")
		s.wantState(1, 2)
		third, _ := s.start("POST /k?wait=1h")
		s.want(204, "DELETE /k?token="+token)
		s.wantState(1, 2)
		s.want(204, "DELETE /k?token="+(<-first).Token)
		s.want(204, "DELETE /k?token="+strings.Fields(port.Receive())[1])
		if a := <-third; a.Code != 200 {
			s.Errorf("got %s, want a grant", a.Body)
		}
	})
}

func TestLimitAndSharedAdmitSeveralHolders(t *testing.T) {
	run(t, nil, func(s *server) {
		for _, line := range []string{"POST /k?shared", "POST /k?shared", "POST /k?limit=3"} {
			if got := s.want(200, line).Header().Get("Fencing-Mode"); got != "shared" {
				s.Errorf("%s: got the mode %q, want shared", line, got)
			}
		}
		s.want(409, "POST /k?limit=3")
		s.want(409, "POST /k?shared=false")
		s.wantState(3, 0)
	})
}

func TestKeyThatIsNotUTF8IsAnsweredExactly(t *testing.T) {
	run(t, nil, func(s *server) {
		if a := s.want(200, "POST /a%FF"); string(a.KeyBytes) != "a\xff" {
			s.Errorf("got %s, want the key's bytes", a.Body)
		}
		s.port().Expect("A 1 try a\xff", "T a\xff")
	})
}

func TestServerLimitsAreExplained(t *testing.T) {
	run(t, func(o *replication.Options) {
		o.MaxKeys, o.MaxWaitersPerKey, o.MaxKeyBytes, o.MaxLease = 1, 1, 4, time.Minute
	}, func(s *server) {
		s.wantProblem(400, "bad-key", "POST /12345")
		s.wantProblem(400, "bad-lease", "POST /k?lease=61")
		s.want(200, "POST /k")
		s.start("POST /k?wait=1s")
		s.wantProblem(429, "too-many-waiters", "POST /k?wait=1s")
		if s.wantProblem(429, "too-many-keys", "POST /k2").Header().Get("Retry-After") == "" {
			s.Error("got no Retry-After")
		}
	})
}

func TestEveryCodeThatReachesCallersIsExplained(t *testing.T) {
	t.Parallel()
	handledEarlier := []wire.Code{wire.CodeBadWait, wire.CodeNeedHello, wire.CodeClientInUse, wire.CodeNotReady}
	for _, code := range wire.Codes() {
		if refusals[code].status == 0 && !slices.Contains(handledEarlier, code) {
			t.Errorf("%s has no explanation", string(code))
		}
	}
}

const (
	shopToken = "shop-0123456789abcdefghijklmn"
	asShop    = "Authorization: Bearer " + shopToken
)

// withShop lets one client acquire shop/*.
func withShop(quota access.Quota) func(*replication.Options) {
	policy := access.Policy{
		Clients: []access.Client{{
			Name: "shop", Tokens: []access.TokenHash{sha256.Sum256([]byte(shopToken))},
			Certificates: []access.Field{{Name: "subject.common_name", Value: "shop"}},
			Grants:       []access.Grant{{Right: access.Acquire, Key: "shop/", Prefix: true}},
		}},
		Quotas: []access.PatternQuota{{Pattern: access.Pattern{Name: "shop"}, Quota: quota}},
	}
	return func(o *replication.Options) { o.Access = policy.Rules() }
}

func TestRulesAndAuditTrailApply(t *testing.T) {
	run(t, withShop(access.Quota{}), func(s *server) {
		token := s.want(200, "POST /shop/1", "authorization: bearer  "+shopToken).Token
		s.wantProblem(403, "denied", "POST /payroll", asShop)
		time.Sleep(time.Second)
		var got []string
		for _, line := range s.trail.FilterFieldKey("client_addr").All() {
			f := line.ContextMap()
			got = append(got, fmt.Sprint(f["event"], " ", f["key"], " ", f["identity"], " ", f["client_addr"]))
		}
		if want := []string{"granted shop/1 shop 192.0.2.1:1234", "denied payroll shop 192.0.2.1:1234"}; !slices.Equal(got, want) {
			s.Errorf("got the trail %q, want %q", got, want)
		}
		s.wantProblem(403, "denied", "GET /shop/1", asShop)
		if a := s.wantProblem(409, "taken", "POST /shop/1", asShop); a.Holders != 0 {
			s.Errorf("got %s, want no holder without the right to query", a.Body)
		}
		// The shop's connection from the same address is still open, and must not serve these.
		for _, value := range []string{"", "Bearer", "Bearer short", "Bearer x" + shopToken, "Bearer " + shopToken + "\nP", "Basic " + shopToken} {
			a := s.wantProblem(401, "denied", "DELETE /shop/1?token="+token, "Authorization: "+value)
			if a.Header().Get("WWW-Authenticate") != "Bearer" || strings.Contains(a.Body.String(), shopToken) {
				s.Errorf("%q: got %v %s, want a challenge without the token", value, a.Header(), a.Body)
			}
		}
		s.want(204, "DELETE /shop/1?token="+token, asShop)
	})
}

type shopCertificate struct{}

func (shopCertificate) Has(f access.Field) bool { return f.Value == "shop" }
func (shopCertificate) Expires() time.Time      { return time.Time{} }

// Callers behind a proxy or on a Unix socket have the same address.
func TestCertificateServesOnlyItsOwnConnection(t *testing.T) {
	run(t, withShop(access.Quota{}), func(s *server) {
		s.handler.Caller = func(r *http.Request) replication.Caller {
			if r.TLS.ServerName == "shop" {
				return replication.Caller{Certificate: shopCertificate{}}
			}
			return replication.Caller{}
		}
		for i, want := range []int{200, 401} {
			r := newRequest(s.Context(), fmt.Sprint("POST /shop/", i))
			r.TLS = &tls.ConnectionState{ServerName: []string{"shop", "other"}[i]}
			if a := s.serve(r); a.Code != want {
				s.Errorf("request %d: got %d %s, want %d", i, a.Code, a.Body, want)
			}
		}
	})
}

func TestAccessTokenIsIgnoredWithoutRules(t *testing.T) {
	run(t, nil, func(s *server) {
		s.want(200, "POST /k", "Authorization: Bearer "+strings.Repeat("a login of another handler", 20))
	})
}

func TestOnlyOpenRequestsCountAgainstTheConnectionQuota(t *testing.T) {
	run(t, withShop(access.Quota{MaxConnections: 1}), func(s *server) {
		began := time.Now()
		for i := range 20 { // Another name needs another connection.
			s.want(200, fmt.Sprintf("POST /shop/%d?name=job%d", i, i), asShop)
		}
		if took := time.Since(began); took >= sweepInterval {
			s.Errorf("the requests took %v, want no wait for idle connections", took)
		}
		s.start("POST /shop/1?wait=2s", asShop)
		time.Sleep(time.Second)
		s.wantProblem(429, "too-many-conns", "POST /shop/other", asShop)
	})
}

func TestPagesOfOtherSitesCannotChangeLocks(t *testing.T) {
	run(t, nil, func(s *server) {
		query := "/k?token=" + s.want(200, "POST /k").Token
		for _, c := range []struct {
			host, origin, site string
			allowed            bool
		}{
			{"locks.test", "https://other.test", "cross-site", false},
			{"locks.test", "https://www.locks.test", "same-site", false},
			{"127.0.0.1:80", "http://other.test", "", false},
			{"localhost:80", "http://localhost:81", "", false},
			{"locks.test", "null", "", false},
			{"rebound.test:80", "http://rebound.test:80", "", false},
			{"rebound.test", "http://rebound.test", "same-origin", false},
			{"localhost.rebound.test", "http://localhost.rebound.test", "", false},
			{"127.0.0.1.rebound.test", "http://127.0.0.1.rebound.test", "", false},
			{"locks.test", "http://locks.test", "", true},
			{"any.test", "https://any.test", "same-origin", true},
			{"localhost:80", "http://localhost:80", "same-origin", true},
			{"[::1]:80", "http://[::1]:80", "", true},
			{"any.test", "", "", true},
		} {
			headers, base := []string{"Origin: " + c.origin, "Sec-Fetch-Site: " + c.site}, "http://"+c.host
			if c.allowed {
				s.want(200, "PATCH "+base+query+"&lease=1m", headers...)
				continue
			}
			for _, line := range []string{"POST " + base + "/free", "PATCH " + base + query + "&lease=1ms", "DELETE " + base + query} {
				s.wantProblem(403, "denied", line, headers...)
			}
		}
		s.wantState(1, 0)
	})
}
