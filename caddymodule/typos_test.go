package caddymodule

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/client/cmd/commands"
	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/replication/access"
)

const cafeNFC, cafeNFD = "caf\u00e9", "cafe\u0301"

// valueKind says where a kind of value goes in each syntax, and how to see what it came to mean.
type valueKind struct {
	// caddyfile and json are formats of the lock app's options.
	caddyfile, json string
	meaning         func(*replication.Options) any
	// command takes the value as its last argument, and sends it in the query parameter.
	command, parameter string
}

var (
	numberKind = valueKind{
		"max_keys %s", `{"max_keys": %s}`, func(o *replication.Options) any { return o.MaxKeys }, "ls --limit", "limit",
	}
	quotaNumberKind = valueKind{
		"access {\nallow query *\nquota anonymous {\nmax_keys %s\n}\n}", `{"access": {"allow": {"query": "*"}, "quotas": [{"clients": "anonymous", "max_keys": %s}]}}`,
		func(o *replication.Options) any { return o.Access.QuotaOf("").MaxKeys }, "ls --limit", "limit",
	}
	durationKind = valueKind{
		"max_lease %s", `{"max_lease": %s}`, func(o *replication.Options) any { return o.MaxLease }, "handoff --for", "for",
	}
	quotaDurationKind = valueKind{
		"access {\nallow query *\nquota anonymous {\nmax_lease %s\n}\n}", `{"access": {"allow": {"query": "*"}, "quotas": [{"clients": "anonymous", "max_lease": %s}]}}`,
		func(o *replication.Options) any { return o.Access.QuotaOf("").MaxLease }, "handoff --for", "for",
	}
	keyKind = valueKind{
		"access {\nallow query *\ndeny acquire %s\n}", `{"access": {"allow": {"query": ["*"]}, "deny": {"acquire": [%s]}}}`, nil, "may anonymous acquire", "key",
	}
	operatorKeyKind = valueKind{
		"access {\nallow query *\noperator o {\nuser o\nallow look %s\n}\n}", `{"access": {"allow": {"query": ["*"]}, "operators": [{"name": "o", "users": ["o"], "allow": {"look": [%s]}}]}}`,
		nil, "may anonymous acquire", "key",
	}
)

// outcome is what became of a value. At most one of warning and refusal is set.
type outcome struct{ meaning, warning, refusal string }

func TestCaddyfileJSONAndCommandLineTreatValuesAlike(t *testing.T) {
	t.Parallel()
	numbers, durations := []valueKind{numberKind, quotaNumberKind}, []valueKind{durationKind, quotaDurationKind}
	keys := []valueKind{keyKind, operatorKeyKind}
	for _, c := range []struct {
		kinds []valueKind
		text  string
		want  outcome
	}{
		{numbers, "010", outcome{meaning: "10"}},
		{numbers, "08", outcome{meaning: "8"}},
		{numbers, "1_00", outcome{meaning: "100"}},
		{numbers, "0x10", outcome{meaning: "16"}},
		{numbers, "1e2", outcome{meaning: "100"}},
		{numbers, "“１２”", outcome{meaning: "12"}},
		{numbers, "1,000", outcome{refusal: "write only digits, such as 1000"}},
		{numbers, "1.000", outcome{refusal: "write only digits, such as 1000"}},
		{numbers, "10k", outcome{refusal: "it has a unit; write the number in full"}},
		{numbers, "1.5", outcome{refusal: "a whole number"}},

		{durations, "1h30m", outcome{meaning: "1h30m0s"}},
		{durations, "5 min", outcome{meaning: "5m0s"}},
		{durations, "010s", outcome{meaning: "10s"}},
		{durations, "1h30", outcome{refusal: "30 needs a unit: write 1h30m"}},
		{durations, "1d12", outcome{refusal: "write 1d12h"}},
		{durations, "30", outcome{refusal: "write 30s for seconds"}},
		{durations, "1:30", outcome{refusal: "write units, such as 1h30m"}},

		{keys, "shared/db", outcome{}},
		{keys, "nightly report #5", outcome{}},
		{keys, cafeNFC, outcome{}},
		{keys, cafeNFD, outcome{warning: "retype it, or convert it to NFC"}},
		{keys, "shared/db?", outcome{warning: "'?' is not a"}},
		{keys, "shared/.*", outcome{warning: "*' is not a"}},
		{keys, "shared/db[0-9]", outcome{warning: "'[0-9]' is not a"}},
		{keys, "//", outcome{warning: "'//' does not start a comment"}},
		{keys, "shared/db # why", outcome{warning: "does not start a comment"}},
		{keys, "a, b", outcome{warning: "it looks like a list"}},
		{keys, "a/b c/d", outcome{warning: "it looks like a list"}},
		{keys, "$PREFIX/db", outcome{warning: "'$PREFIX' was not replaced"}},
		{keys, "“db”", outcome{warning: "the character “ (U+201C)"}},
		{keys, "db ", outcome{warning: "ends with a space"}},
	} {
		for _, kind := range c.kinds {
			quoted, err := json.Marshal(c.text)
			must(t, err)
			for syntax, got := range map[string]outcome{
				"Caddyfile":    kind.load(appFromCaddyfile(fmt.Sprintf(kind.caddyfile, `"`+c.text+`"`))),
				"JSON":         kind.load(appFromJSON(fmt.Sprintf(kind.json, quoted))),
				"command line": kind.run(t, c.text),
			} {
				if !got.matches(c.want) {
					t.Errorf("%s, %q for %q:\n got %+v\nwant %+v", syntax, c.text, kind.caddyfile, got, c.want)
				}
			}
		}
	}
}

// matches reports whether o means the same as want, and each message contains the wanted text.
func (o outcome) matches(want outcome) bool {
	has := func(text, part string) bool { return strings.Contains(text, part) && (text == "") == (part == "") }
	return o.meaning == want.meaning && has(o.warning, want.warning) && has(o.refusal, want.refusal)
}

func appFromJSON(options string) (*App, error) {
	app := new(App)
	return app, json.Unmarshal([]byte(options), app)
}

func appFromCaddyfile(options string) (*App, error) {
	config, err := adapt(appConfig(options))
	if err != nil {
		return nil, err
	}
	var parsed struct{ Apps struct{ Lock *App } }
	err = json.Unmarshal(config, &parsed)
	return parsed.Apps.Lock, err
}

// load resolves an app's options, unless parsing them failed with err.
func (k valueKind) load(app *App, err error) (o outcome) {
	core, logs := observer.New(zap.WarnLevel)
	var s settings
	if err == nil {
		s, err = app.resolve(1e6, zap.New(core))
	}
	if err != nil {
		return outcome{refusal: err.Error()}
	}
	for _, entry := range logs.All() {
		o.warning += fmt.Sprintln(entry.ContextMap())
	}
	if k.meaning != nil {
		o.meaning = fmt.Sprint(k.meaning(&s.options))
	}
	return o
}

// run runs the kind's command against an admin endpoint that agrees to everything.
func (k valueKind) run(t *testing.T, text string) outcome {
	t.Helper()
	queries := make(chan url.Values, 1)
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		queries <- r.URL.Query()
		_, _ = fmt.Fprint(w, `{"active": "a:1", "allowed": true}`)
	}))
	defer admin.Close()
	dir := t.TempDir()
	create := func(name string) *os.File {
		file, err := os.Create(filepath.Join(dir, name))
		must(t, err)
		t.Cleanup(func() { _ = file.Close() })
		return file
	}
	sys := cli.NewSystem("caddylock")
	sys.Stdout, sys.Stderr, sys.Notify = create("stdout"), create("stderr"), func(chan<- os.Signal, ...os.Signal) {}
	program := commands.NewProgram(sys, "1")
	program.SetArgs(append(strings.Fields(k.command), text, "--address", admin.URL))
	err := program.Execute()
	stderr := readFile(t, sys.Stderr.Name())
	if err != nil {
		return outcome{refusal: stderr}
	}
	sent := (<-queries).Get(k.parameter)
	if k.meaning != nil {
		return outcome{meaning: sent, warning: stderr}
	}
	if sent != text {
		t.Errorf("the command sent the key %q, want the bytes of %q", sent, text)
	}
	return outcome{warning: stderr}
}

func TestValuesThatOnlyAConfigurationHas(t *testing.T) {
	t.Setenv("LOCK_TEST_PATTERN", "db?")
	t.Setenv("LOCK_TEST_COMMENTED", "# team a\n"+hashOf(nil)+" until 2099-01-01 # was "+hashOf([]byte("old"))+"\n")
	operator := func(lines string) string { return twoTeams("operator o {\nallow look *\n" + lines + "\n}") }
	client := func(lines string) string { return twoTeams("client c {\n" + lines + "\n}") }
	const notComment = "has '//', which does not make a comment in a Caddyfile; start a comment with #"
	for options, want := range map[string]outcome{
		twoTeams("deny acquire db // why"):       {warning: "'//' does not start a comment"},
		twoTeams("allow acquire db // why"):      {warning: "'//' does not start a comment"},
		twoTeams("deny acquire db# why"):         {warning: "'#' at the end is part of the key"},
		twoTeams("allow acquire db // not x/*"):  {refusal: notComment},
		twoTeams("deny acquire db /* why */"):    {refusal: "'*/', which is a key and not a comment"},
		twoTeams(`deny acquire "a/* b/*"`):       {refusal: "write each key as a value of its own"},
		twoTeams("deny acquire shared/"):         {warning: "write /* to match the keys below it"},
		twoTeams("deny acquire orders.* a/b.c*"): {},
		"max_keys 5 // why":                      {refusal: notComment},
		"secret 0123456789abcdef // why":         {refusal: notComment},
		"// why":                                 {refusal: notComment},

		twoTeams("deny acquire {env.LOCK_TEST_PATTERN}"): {warning: "key:db?"},

		"monitor 25h":         {warning: "write the key first, as in 'monitor nightly-sync 25h'"},
		"monitor 25h 26h":     {},
		"monitor 2026":        {},
		"max_history 10":      {warning: "it counts bytes"},
		"max_history 1000000": {},

		twoTeams("deny acquire k (why)"):                                  {warning: "'(why)' is a value, and not a remark"},
		twoTeams("deny acquire k (not yet)"):                              {warning: "not a remark"},
		twoTeams("deny acquire a and b"):                                  {warning: "does not join"},
		twoTeams(`deny acquire "report (old)" "q and a" "(eu)/x" orders`): {},

		operator("user anna and ben"):                                     {warning: "'and' is a value of its own"},
		operator("user anna (admin)"):                                     {warning: "not a remark"},
		operator("user anna, ben"):                                        {},
		operator("user anna,ben"):                                         {warning: "user 'anna,ben'"},
		operator(`user "anna ben"`):                                       {warning: "is one name"},
		operator("user anna // ben"):                                      {warning: "does not start a comment"},
		operator("user CN=anna,O=Org"):                                    {},
		operator("user anna,\n}\noperator p {\nuser anna\nallow handoff"): {warning: "operator 'o' user 'anna,'"},

		client("token_sha256 {env.LOCK_TEST_COMMENTED}"):                             {},
		client(`token_sha256 "` + hashOf(nil) + " " + hashOf([]byte("x")) + `"`):     {warning: "only the first counts"},
		client("certificate fingerprint " + hashOf(nil) + " " + hashOf([]byte("x"))): {warning: "only the first counts"},
		client("certificate san.dns_names a.test,b.test"):                            {warning: "it looks like a list"},
		client(`certificate subject.organization "Example, Inc."`):                   {},

		`secret "0123456789abcdef fedcba9876543210"`: {warning: "it looks like two secrets"},
		`secret "0123456789abcdef # the old one"`:    {warning: "its comments and further lines are part of the secret"},
		"secret /run/secrets/lock_secret":            {warning: "write {env.NAME} or {file.PATH}"},
		`secret "correct horse battery staple"`:      {},
	} {
		got := valueKind{}.load(appFromCaddyfile(options))
		if !got.matches(want) || strings.Contains(got.warning, "0123456789abcdef") {
			t.Errorf("%s\n got %+v\nwant %+v", options, got, want)
		}
	}
}

func TestUnquotedJSONNumbers(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		kind valueKind
		text string
		want outcome
	}{
		{quotaNumberKind, "1e3", outcome{meaning: "1000"}},
		{quotaNumberKind, "5.0", outcome{meaning: "5"}},
		{numberKind, "0", outcome{meaning: "10000000", warning: "0 means the default"}},
		{quotaNumberKind, `0, "max_waiters": 1`, outcome{meaning: "0", warning: "option:access.quotas[0].max_keys"}},
		{quotaDurationKind, strconv.Itoa(int(time.Hour.Milliseconds())), outcome{meaning: "3.6ms", warning: `write "3600000ms" for milliseconds`}},
		{quotaDurationKind, "3.6e12", outcome{meaning: "1h0m0s"}},
		{durationKind, "true", outcome{refusal: "max_lease is true: expected a duration"}},
	} {
		if got := c.kind.load(appFromJSON(fmt.Sprintf(c.kind.json, c.text))); !got.matches(c.want) {
			t.Errorf("%s in %s\n got %+v\nwant %+v", c.text, c.kind.json, got, c.want)
		}
	}
}

func TestCommasBetweenLoginsAreDropped(t *testing.T) {
	t.Parallel()
	s, err := adaptApp(t, twoTeams("operator o {\nallow look *\nuser anna, ben , carla; \"Doe, Jane\"\n}")).resolve(1e6, zap.NewNop())
	must(t, err)
	if got := strings.Join(s.options.Access.Operators()[0].Users, "|"); got != "anna|ben|carla|Doe, Jane" {
		t.Errorf("got the logins %s", got)
	}
}

func TestDenyCoversBothUnicodeFormsAndAllowOnlyItsOwn(t *testing.T) {
	t.Parallel()
	for written, other := range map[string]string{cafeNFC: cafeNFD, cafeNFD: cafeNFC} {
		lines := "allow acquire x/* %[1]s\ndeny acquire x/%[1]s/*\noperator o {\nuser o\nallow look *\ndeny look %[1]s\n}"
		s, err := adaptApp(t, twoTeams(fmt.Sprintf(lines, written))).resolve(1e6, zap.NewNop())
		must(t, err)
		rules := s.options.Access
		for key, want := range map[string]bool{"x/" + written + "/1": false, "x/" + other + "/1": false, "x/cafe/1": true, written: true, other: false} {
			if got := rules.Decide("team-a", access.Acquire, []byte(key)).Allowed; got != want {
				t.Errorf("with rules for %+q, acquiring %+q is allowed: %t, want %t", written, key, got, want)
			}
		}
		if rules.Operators()[0].May(access.Look, []byte(other)) {
			t.Errorf("deny look %+q lets an operator see %+q", written, other)
		}
	}
}
