package listeners

import (
	"encoding/json"
	"testing"

	"github.com/mholt/caddy-l4/layer4"
)

// A PROXY header can claim any source address, which defeats remote_ip.
func TestRemoteIPMatcherRestrictsClients(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		before, ranges string
		open           bool
	}{
		{"", `"127.0.0.0/8","::1"`, false},
		{"", `"10.1.2.3","10.1.2.4/32","127.0.0.1"`, false},
		{"", `"127.0.0.1","10.0.0.0/8"`, true},
		{"", `"127.0.0.1/1"`, true},
		{`{"handler":"proxy_protocol"},`, `"127.0.0.1"`, true},
		{`{"handler":"proxy_protocol","allow":["10.0.0.0/8"]},`, `"127.0.0.1"`, true},
		{`{"handler":"proxy_protocol","fallback_policy":"USE"},`, `"127.0.0.1"`, true},
	} {
		var routes layer4.RouteList
		if err := json.Unmarshal([]byte(`[{"handle":[`+c.before+`{"handler":"subroute","routes":[{"match":[{"remote_ip":{"ranges":[`+c.ranges+`]}}],"handle":[{"handler":"lock"}]}]}]}]`), &routes); err != nil {
			t.Fatal(err)
		}
		if open := (Server{Routes: routes}).AdmitsAnyone(); open != c.open {
			t.Errorf("%s%s: AdmitsAnyone = %t, want %t", c.before, c.ranges, open, c.open)
		}
	}
}
