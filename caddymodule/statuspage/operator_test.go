package statuspage

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/ports"
)

// logins all have the password "night", with a hash that is quick to compare.
const logins = `basic_auth {
	anna $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu
	ben $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu
	ops $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu
}
`

// operatorRules defines operators with different rights.
const operatorRules = `access {
	allow acquire *
	operator anna {
		user anna
		allow look team-a/*
		allow force_release team-a/jobs/*
		deny look team-a/payroll/*
	}
	operator chief {
		user ops
		allow force_release *
	}
}`

// session sends requests with one user's login.
type session struct {
	t          *testing.T
	url, login string
}

func (d session) request(method, path string) (status int, body string) {
	d.t.Helper()
	resp, body := request(d.t, method, d.url+path, "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(d.login+":night")))
	return resp.StatusCode, body
}

func (d session) get(path string, into any) {
	d.t.Helper()
	if status, body := d.request(http.MethodGet, path); status != http.StatusOK || json.Unmarshal([]byte(body), into) != nil {
		d.t.Fatalf("%s: got %d %s for %s, want 200 with JSON", d.login, status, body, path)
	}
}

func forceReleasePath(key string, lock *client.Lock) string {
	return fmt.Sprintf("/keys/?key=%s&token=%d", url.QueryEscape(key), lock.Token())
}

func TestOperatorSeesOnlyAllowedKeys(t *testing.T) {
	locks, address := siteWith(t, operatorRules, logins+"lock_status {\nforce_release\n}")
	for _, key := range []string{"team-a/x", "team-a/jobs/1", "team-a/payroll/concealed", "team-b/concealed", "team-b/concealed/../../team-a/x", "concealed"} {
		hold(t, locks, key)
	}
	anna := session{t, address, "anna"}
	var page adminapi.Page
	anna.get("/keys", &page)
	if len(page.Keys) != 2 || page.More {
		t.Errorf("got %+v, want anna's two keys", page)
	}
	for _, path := range []string{"/status", "/keys", "/browse", "/keys?limit=1", "/keys?prefix=team-b/", "/keys?after=dGVhbS1iL2NvbmNlYWxlZA", "/contended", "/denials", "/usages", "/"} {
		if status, body := anna.request(http.MethodGet, path); status >= http.StatusInternalServerError || strings.Contains(body, "concealed") {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	for _, key := range []string{
		"concealed", "team-b%2Fconcealed", "team-b/concealed", "?key=team-b/concealed", "?key=team-a/payroll/concealed", "team-a%2F..%2Fteam-b%2Fconcealed", "team-b%2Fconcealed%2F..%2F..%2Fteam-a%2Fx",
		"team-a//payroll/concealed/../../../concealed", "?key=%74eam-b/concealed", "?key=free", "free",
	} {
		held, resp := anna.request(http.MethodGet, "/keys/"+key)
		if held != http.StatusForbidden && held != http.StatusNotFound || strings.Contains(resp, "holder") {
			t.Errorf("anna looks at %s: %d %s", key, held, resp)
		}
	}
	var chief adminapi.Page
	session{t, address, "ops"}.get("/keys", &chief)
	if len(chief.Keys) != 6 {
		t.Errorf("got %+v, want all six keys", chief)
	}
}

func TestOperatorForceReleasesOnlyAllowedKeys(t *testing.T) {
	locks, address := siteWith(t, operatorRules, logins+"handle_path /look/* {\nlock_status\n}\nlock_status {\nforce_release\n}")
	anna, chief := session{t, address, "anna"}, session{t, address, "ops"}
	for key, may := range map[string]bool{"team-a/jobs/1": true, "team-a/jobs/../x": true, "team-a/jobs//": true, "team-a/x": false, "team-a/payroll/x": false, "team-b/x": false, "team-b/../team-a/jobs/1": false} {
		lock := hold(t, locks, key)
		if status, body := anna.request(http.MethodDelete, "/look"+forceReleasePath(key, lock)); status != http.StatusForbidden {
			t.Errorf("read-only page, %s: got %d %s, want 403", key, status, body)
		}
		want := http.StatusForbidden
		if may {
			want = http.StatusOK
		}
		if status, body := anna.request(http.MethodDelete, forceReleasePath(key, lock)); status != want {
			t.Fatalf("anna force-releases %s: got %d %s, want %d", key, status, body, want)
		}
		if may {
			continue
		}
		// The lock must still be held.
		if status, body := chief.request(http.MethodDelete, forceReleasePath(key, lock)); status != http.StatusOK {
			t.Errorf("chief force-releases %s: got %d %s, want 200", key, status, body)
		}
	}
	var detail adminapi.Detail
	for key, may := range map[string]bool{"team-a/jobs/1": true, "team-a/x": false} {
		hold(t, locks, key)
		if anna.get("/keys/?key="+key, &detail); detail.MayForceRelease != may {
			t.Errorf("%s: got MayForceRelease %t, want %t", key, detail.MayForceRelease, may)
		}
		if anna.get("/look/keys/?key="+key, &detail); detail.MayForceRelease {
			t.Errorf("the read-only page offers to force-release %s", key)
		}
	}
}

func TestNonOperatorIsDeniedWithAdvice(t *testing.T) {
	locks, address := siteWith(t, operatorRules, strings.Replace(logins, "basic_auth", "basic_auth /locks/*", 1)+"handle_path /locks/* {\nlock_status\n}\nlock_status")
	hold(t, locks, "concealed")
	for _, path := range []string{"/", "/status", "/keys", "/keys/concealed", "/events", "/contended", "/browse", "/links"} {
		if status, body := (session{t, address, "ben"}).request(http.MethodGet, "/locks"+path); status != http.StatusForbidden || !strings.Contains(body, "operator ben {") {
			t.Errorf("%s as ben: got %d %s, want 403 with advice", path, status, body)
		}
		// Credentials are ignored on a route that does not verify them.
		if status, body := (session{t, address, "ops"}).request(http.MethodGet, path); status != http.StatusForbidden || !strings.Contains(body, "put this login before lock_status") {
			t.Errorf("%s without a login: got %d %s, want 403 with advice", path, status, body)
		}
	}
}

// forward_auth passes the user in a header, which the requester can also send.
func TestForwardAuthIdentifiesOperator(t *testing.T) {
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Remote-User", "anna") }))
	defer login.Close()
	_, address := siteWith(t, operatorRules, strings.Replace(printed(t, "docs/reference/access-rules.md", "Remote-User"), "localhost:9091", strings.TrimPrefix(login.URL, "http://"), 1))
	resp, body := request(t, http.MethodGet, address+"/status", "Remote-User", "ops")
	if resp.StatusCode != http.StatusOK || !strings.Contains(body, `"operator":{"name":"anna"`) {
		t.Errorf("got %s %s, want operator anna", resp.Status, body)
	}
}

// signOn starts a login that accepts any cookie, and exempts the path /status if it names its users. It returns its address.
func signOn(t *testing.T, user string) string {
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Connection", "close")
		switch {
		case r.Header.Get("Cookie") != "":
			w.Header().Set("Remote-User", user)
		case user == "" || r.Header.Get("X-Forwarded-Uri") != "/status":
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	t.Cleanup(login.Close)
	return strings.TrimPrefix(login.URL, "http://")
}

// signOnRecipes returns the reference's recipes, for a login at addr.
func signOnRecipes(t *testing.T, addr string) (recipes []string) {
	content, err := os.ReadFile("../../docs/reference/access-rules.md")
	must(t, err)
	for block := range strings.SplitSeq(string(content), "```\n") {
		if strings.HasPrefix(block, "forward_auth") {
			recipes = append(recipes, strings.ReplaceAll(block, "localhost:9091", addr))
		}
	}
	return recipes
}

func TestSignOnGivesAllWhoPassItOneName(t *testing.T) {
	for i, c := range []struct {
		user           string
		withoutSession int
	}{{"carla", http.StatusForbidden}, {"", http.StatusUnauthorized}} {
		t.Run("user="+c.user, func(t *testing.T) {
			_, address := siteWith(t, operatorRules, signOnRecipes(t, signOn(t, c.user))[1+i])
			if resp, body := request(t, http.MethodGet, address+"/status", "Cookie", "a=b"); !strings.Contains(body, `"operator":{"name":"chief"`) {
				t.Errorf("got %s %s, want operator chief", resp.Status, body)
			}
			if resp, _ := request(t, http.MethodGet, address+"/status", "Remote-User", "ops"); resp.StatusCode != c.withoutSession {
				t.Errorf("a visitor without a session got %s, want %d", resp.Status, c.withoutSession)
			}
		})
	}
}

func TestSignOnRecipesAdmitNoOneWithoutTheirLogin(t *testing.T) {
	botFilter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Connection", "close") }))
	defer botFilter.Close()
	for i, recipe := range signOnRecipes(t, ports.Free(t)) {
		_, withoutLogin, _ := strings.Cut(recipe, "}\n")
		for name, before := range map[string]string{"alone": "", "behind a filter for bots": "forward_auth " + botFilter.URL + " {\nuri /\n}\n"} {
			t.Run(fmt.Sprint("recipe ", i+1, " ", name), func(t *testing.T) {
				_, address := siteWith(t, operatorRules, before+withoutLogin)
				if resp, _ := request(t, http.MethodGet, address+"/status", "Remote-User", "ops"); resp.StatusCode != http.StatusForbidden {
					t.Errorf("got %s, want 403", resp.Status)
				}
			})
		}
	}
}
