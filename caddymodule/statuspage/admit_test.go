package statuspage

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// teamRules has clients whose access tokens are their names, and no operator.
var teamRules = fmt.Sprintf(`access {
	allow acquire *
	allow query {identity}/* public
	client a {
		token_sha256 %x
		token_sha256 %x until 2020-01-01
		allow query gpu/0 gpu/1
		deny query a/concealed
	}
	client all {
		token_sha256 %x
		allow query *
	}
}`, sha256.Sum256([]byte("a")), sha256.Sum256([]byte("expired")), sha256.Sum256([]byte("all")))

func TestClientSeesTheKeysThatItMayQueryAndChangesNothing(t *testing.T) {
	locks, address := siteWith(t, teamRules, "lock_status {\nadmit operators clients\nforce_release\nhandoff\n}")
	own := hold(t, locks, "a/own")
	hold(t, locks, "a/concealed")
	hold(t, locks, "b/concealed")

	for _, c := range []struct {
		token, method, path string
		status              int
		want                string
	}{
		{"a", "GET", "/keys", 200, "a/own"},
		{"a", "GET", "/browse?prefix=a/", 200, "a/own"},
		{"a", "GET", "/keys/a/own", 200, "holder"},
		{"a", "GET", "/status", 200, `"sees_all":false`},
		{"a", "GET", "/history?key=gpu/{0..1}", 200, "records"},
		{"a", "GET", "/history?key=gpu/{0..2}", 403, "may query"},
		{"a", "GET", "/keys/b/free", 403, "may query"},
		{"a", "DELETE", forceReleasePath("a/own", own), 403, "may not force-release"},
		{"a", "POST", "/handoff", 403, "may not"},
		{"all", "GET", "/denials", 403, "operator's login"},
		{"all", "GET", "/usages", 403, "operator's login"},
		{"expired", "GET", "/keys", 403, "no valid access token"},
		{"unknown", "GET", "/keys", 403, `"error":"the request has no valid access token`},
	} {
		resp, body := request(t, c.method, address+c.path, "Authorization", "Bearer "+c.token)
		reveals := strings.Contains(body, "b/concealed") || strings.Contains(body, `"key":"a/concealed"`)
		if resp.StatusCode != c.status || !strings.Contains(body, c.want) || reveals {
			t.Errorf("got %d %s, want %+v", resp.StatusCode, body, c)
		}
	}
	if resp, body := request(t, http.MethodGet, address+"/keys/public"); resp.StatusCode != http.StatusForbidden {
		t.Errorf("an anonymous client got %d %s, want 403", resp.StatusCode, body)
	}
}

func TestClientIsToldThatAChangeNeedsALoginWhateverTheOptions(t *testing.T) {
	for name, options := range map[string]string{"read-only": "", "with changes": "force_release\nhandoff\n"} {
		t.Run(name, func(t *testing.T) {
			_, address := siteWith(t, teamRules, "lock_status {\nadmit clients\n"+options+"}")
			for path, method := range map[string]string{
				"/keys/a/own?token=1": "DELETE", "/keys/a/own?waiter=0123456789ab": "DELETE", "/handoff": "POST", "/drain": "POST", "/recover": "POST",
			} {
				resp, body := request(t, method, address+path, "Authorization", "Bearer a")
				if resp.StatusCode != http.StatusForbidden || !strings.Contains(body, "operator's login") {
					t.Errorf("%s: got %d %s, want 403 for lack of a login", path, resp.StatusCode, body)
				}
			}
		})
	}
}

func TestLoginHasNoRightsIfNoOneIsAdmitted(t *testing.T) {
	for name, c := range map[string]struct{ rules, options string }{
		"no operator":       {teamRules, "admit operators"},
		"no rules":          {"", "admit operators clients"},
		"only clients":      {operatorRules, "admit clients"},
		"an empty operator": {"access {\noperator nobody\n}", ""},
	} {
		t.Run(name, func(t *testing.T) {
			_, address := siteWith(t, c.rules, logins+"lock_status {\n"+c.options+"\n}")
			if status, body := (session{t, address, "ops"}).request(http.MethodGet, "/keys"); status != http.StatusForbidden {
				t.Errorf("got %d %s, want 403", status, body)
			}
		})
	}
}

func TestAdmitWithoutAKnownGroupIsAnError(t *testing.T) {
	for _, line := range []string{"admit", "admit teams"} {
		if _, err := adapt(":80 {\nlock_status {\n" + line + "\n}\n}"); err == nil || !strings.Contains(err.Error(), "operators, clients or both") {
			t.Errorf("%s: got %v", line, err)
		}
	}
}

func TestClientLogsInWithItsNameAndToken(t *testing.T) {
	// The password of the operator ops is also the token of the client ops.
	namesakes := fmt.Sprintf("client ops {\ntoken_sha256 %x\n}\noperator chief {\nuser ops\nallow look *\n}\n", sha256.Sum256([]byte("night")))
	locks, address := siteWith(t, strings.TrimSuffix(teamRules, "}")+namesakes+"}", `@team lock_client
		handle @team {
			lock_status {
				admit clients
				force_release
			}
		}
		handle {
			`+strings.Replace(logins, "ben ", "a ", 1)+`
			lock_status
		}`)
	own := hold(t, locks, "a/own")

	for _, c := range []struct {
		login, method, path string
		status              int
		want                string
	}{
		{"a:a", "GET", "/", 200, "<html"},
		{"a:a ", "GET", "/keys", 200, "a/own"},
		{"a:a", "GET", "/keys/b/other", 403, "may query"},
		{"a:a", "DELETE", forceReleasePath("a/own", own), 403, "may not force-release"},
		{"a:a", "POST", "/drain", 403, "operator's login"},
		{"a:expired", "GET", "/", 401, ""},
		{"a:all", "GET", "/", 401, ""},
		{"a:", "GET", "/", 401, ""},
		{"anna:a", "GET", "/", 401, ""},
		{"ops:night", "GET", "/status", 200, `"name":"chief"`},
	} {
		resp, body := request(t, c.method, address+c.path, "Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(c.login)))
		if resp.StatusCode != c.status || !strings.Contains(body, c.want) {
			t.Errorf("got %d %s, want %+v", resp.StatusCode, body, c)
		}
	}
	for token, want := range map[string]int{"a": 200, "night": 200, "unknown": 403} {
		if resp, body := request(t, http.MethodGet, address+"/keys", "Authorization", "Bearer "+token); resp.StatusCode != want {
			t.Errorf("the token %s got %d %s, want %d", token, resp.StatusCode, body, want)
		}
	}
}

func TestClientMatcherWithANameIsAnError(t *testing.T) {
	if _, err := adapt(":80 {\n@team lock_client billing\n}"); err == nil || !strings.Contains(err.Error(), "takes no value, got 'billing'") {
		t.Errorf("got %v", err)
	}
}
