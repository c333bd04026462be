package caddymodule

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestOpenListenersAreWarnedOf(t *testing.T) {
	dir := freshDirs(t)
	certified := func(mode string) string {
		return "tls {\nconnection_policy {\nclient_auth {\nmode " + mode + "\n}\n}\n}\n"
	}
	access := func(rules string) string { return "access {\n" + rules + "\n}" }
	team := "client team {\ntoken_sha256 " + strings.Repeat("a1", 32) + "\nallow acquire team/*\n}"
	open, byRules, unencrypted := `"open-listener"`, `"open-access"`, `"clear-access-tokens"`
	for _, c := range []struct {
		what, listen, options, before string
		warned                        []string
	}{
		{"in the clear", ":7301", "", "", []string{open}},
		{"by two routes", ":7301", "", "lock\n}\nroute {\n", []string{open}},
		{"on an address", "192.0.2.1:7301", "", "lock_guard\n", []string{open}},
		{"with TLS", ":7301", "", "tls\n", []string{open}},
		{"with an optional certificate", ":7301", "", certified("request"), []string{open}},
		{"with an unverified certificate", ":7301", "", certified("require"), []string{open}},
		{"with a certificate", ":7301", "", certified("require_and_verify"), nil},
		{"with a certificate of a trusted authority", ":7301", "", "tls {\nconnection_policy {\nclient_auth {\ntrust_pool file " + newAuthority(t).certFile() + "\n}\n}\n}\n", nil},
		{"with a certificate for one name only", ":7301", "", "tls {\nconnection_policy {\nmatch {\nsni a.test\n}\nclient_auth {\nmode require_and_verify\n}\n}\nconnection_policy\n}\n", []string{open}},
		{"in a subroute", ":7301", "", "subroute {\nroute {\nlock\n}\n}\n", []string{open}},
		{"in a subroute behind a certificate", ":7301", "", certified("require_and_verify") + "subroute {\nroute {\nlock\n}\n}\n", nil},
		{"behind a certificate in a subroute", ":7301", "", "subroute {\nroute {\n" + certified("require_and_verify") + "}\n}\n", nil},
		{"in a subroute for this machine", ":7301", "", "subroute {\n@here remote_ip 127.0.0.1 ::1\nroute @here {\nlock\n}\n}\nclose\n}\n@none remote_ip 127.0.0.1\nroute @none {\n", nil},
		{"for this machine", "127.0.0.1:7301", "", "", nil},
		{"for this machine by name", "localhost:7301", "", "", nil},
		{"on a Unix socket", "unix/" + dir + "/lock.sock", "", "", nil},

		{"with a rule for all keys", ":7301", access("allow acquire *"), "", []string{byRules}},
		{"with a rule to release all locks", ":7301", access("allow release *"), "tls\n", []string{byRules}},
		{"with a rule for all keys but some", ":7301", access("allow acquire *\ndeny acquire prod/*"), "", []string{byRules}},
		{"with a rule for all keys behind a certificate", ":7301", access("allow acquire *"), certified("require_and_verify"), nil},
		{"with a rule for all keys on this machine", "127.0.0.1:7301", access("allow acquire *\n" + team), "", nil},
		{"with a rule for some keys", ":7301", access("allow acquire public/*\nallow query *"), "", nil},
		{"with access tokens in the clear", ":7301", access(team), "lock_guard\n", []string{unencrypted}},
		{"with access tokens in the clear behind a load balancer", ":7301", access(team), "proxy_protocol {\nallow 10.0.0.0/8\n}\n", []string{unencrypted}},
		{"with access tokens and TLS behind a load balancer", ":7301", access(team), "proxy_protocol {\nallow 10.0.0.0/8\n}\ntls\n", nil},
		{"with access tokens and TLS", ":7301", access(team), "tls\n", nil},
		{"with access tokens and TLS by one of two routes", ":7301", access(team), "subroute {\n@tls tls\nroute @tls {\ntls\n}\n}\n", []string{unencrypted}},
		{"with access tokens on a Unix socket", "unix/" + dir + "/lock.sock", access(team), "", nil},
		{"with all of it", ":7301", access("allow acquire *\n" + team), "", []string{byRules, unencrypted}},
	} {
		config := fmt.Sprintf("{\nlock {\n%s\n}\nlayer4 {\n%s {\nroute {\n%slock\n}\n}\n}\n}\n", c.options, c.listen, c.before)
		out, err := validateWithLog(t, config)
		if err != nil {
			t.Fatalf("%s: %v\n%s", c.what, err, out)
		}
		for _, event := range []string{open, byRules, unencrypted} {
			if times := strings.Count(out, event); times > 1 || (times == 1) != slices.Contains(c.warned, event) {
				t.Errorf("%s: got %s %d times, want each of %v once\n%s", c.what, event, times, c.warned, out)
			}
		}
	}
}

func TestOpenListenerWrapperLogsWarning(t *testing.T) {
	freshDirs(t)
	for port, c := range map[string]struct {
		matcher string
		warned  bool
	}{
		":8441": {"lock", true},
		":8442": {"{\nlock\nremote_ip 127.0.0.0/8 ::1\n}", false},
		":8443": {"{\nlock\nremote_ip 10.0.0.0/8 ::1\n}", true},
	} {
		log, err := validateWithLog(t, "{\nservers {\nlistener_wrappers {\nlayer4 {\n@lock "+c.matcher+"\nroute @lock {\nlock\n}\n}\ntls\n}\n}\n}\n"+port+" {\n}\n")
		if err != nil || strings.Contains(log, "anyone who can reach this port") != c.warned {
			t.Errorf("locks for %s: %v, want a warning: %t, with the log\n%s", c.matcher, err, c.warned, log)
		}
	}
}

// The layer4 wrapper runs after the web server's TLS, unless it is listed before the tls wrapper.
func TestTokenWarningFollowsWrapperOrder(t *testing.T) {
	freshDirs(t)
	for behind, warned := range map[string]bool{"": false, "tls\n": true} {
		port := 8444 + len(behind)
		log, err := validateWithLog(t, fmt.Sprintf("{\nlock {\naccess {\nclient team {\ntoken_sha256 %s\nallow acquire team/*\n}\n}\n}\n"+
			"servers {\nlistener_wrappers {\nlayer4 {\nroute {\nlock\n}\n}\n%s}\n}\n}\nhttps://localhost:%d {\ntls internal\n}\n", strings.Repeat("a1", 32), behind, port))
		if err != nil || strings.Contains(log, `"clear-access-tokens"`) != warned {
			t.Errorf("before %q: %v, want a warning: %t, with the log\n%s", behind, err, warned, log)
		}
	}
}
