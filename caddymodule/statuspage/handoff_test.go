package statuspage

import (
	"encoding/base64"
	"net/http"
	"testing"
)

func TestRoleChangesNeedOptionRightAndSameOrigin(t *testing.T) {
	const rules = "access {\nallow acquire *\noperator anna {\nuser anna\nallow force_release *\n}\noperator chief {\nuser ops\nallow handoff\n}\n}"
	_, address := siteWith(t, rules, logins+"handle_path /plain/* {\nlock_status\n}\nlock_status {\nhandoff\n}")
	for _, route := range []string{"/handoff", "/drain", "/recover"} {
		for _, c := range []struct {
			login, method, path string
			want                int
		}{
			{"ops", http.MethodPost, route, http.StatusConflict}, // A single node has nothing to change.
			{"ops", http.MethodGet, route, http.StatusMethodNotAllowed},
			{"ops", http.MethodPost, "/plain" + route, http.StatusNotFound},
			{"anna", http.MethodPost, route, http.StatusForbidden},
			{"ben", http.MethodPost, route, http.StatusForbidden},
		} {
			if status, body := (session{t, address, c.login}).request(c.method, c.path); status != c.want {
				t.Errorf("%+v: got %d %s", c, status, body)
			}
		}

		login := "Basic " + base64.StdEncoding.EncodeToString([]byte("ops:night"))
		resp, body := request(t, http.MethodPost, address+route, "Authorization", login, "Sec-Fetch-Site", "cross-site")
		if resp.StatusCode != http.StatusForbidden {
			t.Errorf("%s from another site: got %s %s, want 403", route, resp.Status, body)
		}
	}
}
