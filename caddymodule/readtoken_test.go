package caddymodule

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/caddymodule/api"
	"github.com/caddylock/caddylock/test/clustertest"
)

// TestWhatATokenIsGoodForThatWasReadAtTheAdminEndpoint tries it at the lock port, with access
// rules and without.
func TestWhatATokenIsGoodForThatWasReadAtTheAdminEndpoint(t *testing.T) {
	rules := "access {\nallow acquire *\nclient deploy {\ntoken_sha256 " + hashOf([]byte(accessToken)) + "\nallow acquire *\n}\n}"
	for _, c := range []struct {
		what, options, hello string
		ends                 bool
	}{
		{"without access rules", "", "H a-client-of-this-test 1", true},
		{"the lock of a client with a name", rules, "H a-client-of-this-test 1 " + accessToken, false},
		{"the lock of a client without one", rules, "H a-client-of-this-test 1", true},
	} {
		t.Run(c.what, func(t *testing.T) {
			addr, admin := clustertest.FreeAddr(t), clustertest.FreeAddr(t)
			run(t, withAdmin(addr, admin, c.options))
			holder, reader := speak(t, addr), speak(t, addr)
			if answer := holder.ask("%s", c.hello); !strings.HasPrefix(answer, "H ") {
				t.Fatalf("the holder is greeted by %q", answer)
			}
			token := holder.acquire("k", "60")
			var seen api.Detail
			if status, body := request(t, http.MethodGet, "http://"+admin+"/lock/keys/k"); status != http.StatusOK || json.Unmarshal([]byte(body), &seen) != nil || seen.Hold == nil || seen.Token != token {
				t.Fatalf("the token is %d, and is read as %d %s", token, status, body)
			}
			answer := "E R denied k"
			if c.ends {
				answer = fmt.Sprintf("R %d k", token)
			}
			reader.expect(fmt.Sprintf("R %d k", seen.Token), answer)
		})
	}
}
