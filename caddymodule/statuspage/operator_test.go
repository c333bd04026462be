package statuspage

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/client"
)

// logins all have the password "night", with a hash that is quick to compare.
const logins = `basic_auth {
	anna $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu
	ben $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu
	ops $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu
}
`

// office has operators who may do different things.
const office = `access {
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

// desk is where an operator sits.
type desk struct {
	t          *testing.T
	url, login string
}

func (d desk) ask(method, path string) (status int, body string) {
	d.t.Helper()
	answer, body := ask(d.t, method, d.url+path, "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(d.login+":night")))
	return answer.StatusCode, body
}

func (d desk) get(path string, into any) {
	d.t.Helper()
	if status, body := d.ask(http.MethodGet, path); status != http.StatusOK || json.Unmarshal([]byte(body), into) != nil {
		d.t.Fatalf("%s is answered %d %s when asked for %s", d.login, status, body, path)
	}
}

func take(key string, lock *client.Lock) string {
	return fmt.Sprintf("/keys/?key=%s&token=%d", url.QueryEscape(key), lock.Token())
}

func TestAnOperatorSeesItsKeysAndNoNameOfOthers(t *testing.T) {
	locks, address := siteWith(t, office, logins+"lock_status {\nforce_release\n}")
	for _, key := range []string{"team-a/x", "team-a/jobs/1", "team-a/payroll/concealed", "team-b/concealed", "team-b/concealed/../../team-a/x", "concealed"} {
		hold(t, locks, key)
	}
	anna := desk{t, address, "anna"}
	var page api.Page
	anna.get("/keys", &page)
	if len(page.Keys) != 2 || page.More {
		t.Errorf("anna sees %+v", page)
	}
	for _, path := range []string{"/status", "/keys", "/keys?limit=1", "/keys?prefix=team-b/", "/keys?after=dGVhbS1iL2NvbmNlYWxlZA", "/contended", "/denials", "/usages", "/"} {
		if status, body := anna.ask(http.MethodGet, path); status >= http.StatusInternalServerError || strings.Contains(body, "concealed") {
			t.Errorf("%s: %d %s", path, status, body)
		}
	}
	for _, key := range []string{
		"concealed", "team-b%2Fconcealed", "team-b/concealed", "?key=team-b/concealed", "?key=team-a/payroll/concealed", "team-a%2F..%2Fteam-b%2Fconcealed", "team-b%2Fconcealed%2F..%2F..%2Fteam-a%2Fx",
		"team-a//payroll/concealed/../../../concealed", "?key=%74eam-b/concealed", "?key=free", "free",
	} {
		held, answer := anna.ask(http.MethodGet, "/keys/"+key)
		if held != http.StatusForbidden && held != http.StatusNotFound || strings.Contains(answer, "holder") {
			t.Errorf("anna looks at %s: %d %s", key, held, answer)
		}
	}
	var chief api.Page
	desk{t, address, "ops"}.get("/keys", &chief)
	if len(chief.Keys) != 6 {
		t.Errorf("who may see everything sees %+v", chief)
	}
}

func TestAnOperatorTakesAwayWhatItMay(t *testing.T) {
	locks, address := siteWith(t, office, logins+"handle_path /look/* {\nlock_status\n}\nlock_status {\nforce_release\n}")
	anna, chief := desk{t, address, "anna"}, desk{t, address, "ops"}
	for key, may := range map[string]bool{"team-a/jobs/1": true, "team-a/jobs/../x": true, "team-a/jobs//": true, "team-a/x": false, "team-a/payroll/x": false, "team-b/x": false, "team-b/../team-a/jobs/1": false} {
		lock := hold(t, locks, key)
		if status, body := anna.ask(http.MethodDelete, "/look"+take(key, lock)); status != http.StatusForbidden {
			t.Errorf("where nothing is taken away: %s: %d %s", key, status, body)
		}
		want := http.StatusForbidden
		if may {
			want = http.StatusOK
		}
		if status, body := anna.ask(http.MethodDelete, take(key, lock)); status != want {
			t.Fatalf("anna takes %s away: %d %s", key, status, body)
		}
		if may {
			continue
		}
		// It is still there.
		if status, body := chief.ask(http.MethodDelete, take(key, lock)); status != http.StatusOK {
			t.Errorf("who may take everything away takes %s: %d %s", key, status, body)
		}
	}
	var detail api.Detail
	for key, may := range map[string]bool{"team-a/jobs/1": true, "team-a/x": false} {
		hold(t, locks, key)
		if anna.get("/keys/?key="+key, &detail); detail.MayForceRelease != may {
			t.Errorf("the page of anna offers to take %s away: %t", key, detail.MayForceRelease)
		}
		if anna.get("/look/keys/?key="+key, &detail); detail.MayForceRelease {
			t.Errorf("a page that takes nothing away offers it for %s", key)
		}
	}
}

func TestWhoIsNoOperatorIsToldWhatToWrite(t *testing.T) {
	locks, address := siteWith(t, office, strings.Replace(logins, "basic_auth", "basic_auth /locks/*", 1)+"handle_path /locks/* {\nlock_status\n}\nlock_status")
	hold(t, locks, "concealed")
	for _, path := range []string{"/", "/status", "/keys", "/keys/concealed", "/events", "/contended"} {
		if status, body := (desk{t, address, "ben"}).ask(http.MethodGet, "/locks"+path); status != http.StatusForbidden || !strings.Contains(body, "write 'user' and this name into the block of an operator") {
			t.Errorf("ben asks for %s: %d %s", path, status, body)
		}
		// What the browser sends where no login is asked for counts for nothing.
		if status, body := (desk{t, address, "ops"}).ask(http.MethodGet, path); status != http.StatusForbidden || !strings.Contains(body, "write basic_auth before lock_status") {
			t.Errorf("somebody asks for %s without a login: %d %s", path, status, body)
		}
	}
}

// A login elsewhere names its user in a header, which who asks can send, too.
func TestAnOperatorIsKnownByALoginElsewhere(t *testing.T) {
	login := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Remote-User", "anna") }))
	defer login.Close()
	_, address := siteWith(t, office, strings.Replace(ssoDirectives, "localhost:9091", strings.TrimPrefix(login.URL, "http://"), 1))
	answer, body := ask(t, http.MethodGet, address+"/status", "Remote-User", "ops")
	if answer.StatusCode != http.StatusOK || !strings.Contains(body, `"operator":{"name":"anna"`) {
		t.Errorf("anna is answered %s %s", answer.Status, body)
	}
}

// ssoDirectives are in OPERATING.md, too.
const ssoDirectives = `forward_auth localhost:9091 {
	uri /api/authz/forward-auth
	copy_headers Remote-User
}
map {header.Remote-User} {http.auth.user.id} {
	default {header.Remote-User}
}
lock_status
`
