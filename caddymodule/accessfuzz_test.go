package caddymodule

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication/access"
	"github.com/caddylock/caddylock/test/effort"
)

// FuzzAccess runs checkAccess on arbitrary access blocks.
func FuzzAccess(f *testing.F) {
	hash := hashOf(nil)
	for _, lines := range []string{
		"allow acquire *\ndeny acquire x y/*", "allow query {identity}/*\nclient a {\ntoken_sha256 " + hash + "\n}\nclient a/b {\ntoken_sha256 " + hash + "\n}",
		"client a {\ntoken_sha256 " + hash + " until 2027-03-31\nallow acquire a\nmax_keys 1\nmax_lease 1h\n}\nquota a* anonymous {\nmax_waiters 5\n}",
		"client a {\ncertificate issuer.common_name CA subject.common_name a\nallow release *\ndeny release b\n}",
		"client a {\ncertificate serial Serial Number: 17 (0x11) san.dns_names b\nallow release *\n}", "token_sha256 x until", "quota * {", "deny", "quota", "client a {\ncertificate serial serial serial serial\n}",
	} {
		f.Add(lines, "x")
	}
	f.Fuzz(checkAccess)
}

// This is FuzzAccess with input built from the block's own keywords.
func TestRandomAccessBlocks(t *testing.T) {
	t.Parallel()
	words := strings.Fields(`allow allow deny acquire release query * a a/* a/b {identity}/* x{identity}/* client client quota { { } } a b a/b a* anonymous
		token_sha256 ` + hashOf(nil) + " " + hashOf([]byte("a")) + ` until 2099-01-01 2020-01-01 certificate subject.common_name issuer.common_name serial fingerprint 17
		max_keys max_lease max_waiters 5 1h 0 "" "a b"`)
	for seed := range effort.Of[uint64](400, 4000) {
		r := rand.New(rand.NewPCG(seed, 0))
		lines := "allow query b\n"
		for range r.IntN(12) {
			for range 1 + r.IntN(5) {
				lines += words[r.IntN(len(words))] + " "
			}
			lines += "\n"
		}
		checkAccess(t, lines, words[r.IntN(12)])
	}
	// Nearly valid blocks get past the parser more often.
	for seed := range effort.Of[uint64](100, 1000) {
		r := rand.New(rand.NewPCG(seed, 1))
		word := func(some ...string) string { return some[r.IntN(len(some))] }
		rule := func() string {
			return word("allow", "deny") + " " + word("acquire", "release", "query") + " " + word("*", "a", "a/*", "a/b", "{identity}/*", "x/{identity}", "{x}*") + "\n"
		}
		lines := "allow query b\n" + rule() + rule()
		for _, name := range []string{"a", word("b", "a/b", "x"), "c"} {
			lines += "client " + name + " {\n" + word("token_sha256 "+hashOf([]byte(name))+word("", " until 2099-01-01"), "certificate subject.common_name "+name+word("", " serial 17 (0x11)")) +
				"\n" + rule() + rule() + word("", "max_keys 5\n") + "}\n"
		}
		checkAccess(t, lines+word("", "quota * anonymous {\nmax_waiters 2\n}\n"), word("a", "a/b", "b", "x/a", "{x}y"))
	}
}

// checkAccess checks that a valid access block compiles to the same rules twice, that each
// permission comes from a rule for that right, and that global deny rules apply to every client.
func checkAccess(t *testing.T, lines, key string) {
	config, err := adapt(appConfig("access {\n" + lines + "\n}"))
	if err != nil || strings.Contains(lines, "{file.") {
		return
	}
	rules, err := RulesIn(config)
	if err != nil || rules == nil {
		return
	}
	if again, err := RulesIn(config); err != nil || again.Digest() != rules.Digest() {
		t.Fatalf("%s\na second parse gave different rules (%v)", lines, err)
	}
	for _, right := range []access.Right{access.Acquire, access.Release, access.Query} {
		all := rules.Decide("", right, []byte(key))
		for _, identity := range append(rules.Names(), "") {
			d := rules.Decide(identity, right, []byte(key))
			if d.Allowed && d.Rule.Right != right {
				t.Fatalf("%s\n%q may do %b with %q by %+v", lines, identity, right, key, d)
			}
			if denied := !all.Allowed && all.Rule.Right != 0; denied && d.Allowed {
				t.Fatalf("%s\n%q may do %b with %q, which is denied to all by %+v", lines, identity, right, key, all)
			}
		}
	}
}
