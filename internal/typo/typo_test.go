package typo

import (
	"strings"
	"testing"
)

func TestUsualKeysGetNoAdvice(t *testing.T) {
	t.Parallel()
	for _, key := range []string{
		"deploy/prod", "o'brien/x", "größe 日本", "한국어", "ẹ́", "می\u200cخواهم", "{user1000}.x", "orders#42", "issue #5", "//host/share", "[::1]:80",
		"https://example.com/a?b=c", "cn=a,dc=b", `C:\jobs\x`, "50%", "a--b", "Outer$Inner", "c++", "a%20b%C3%A9",
	} {
		if advice := InKey(key) + InPrefix(key) + InRule(key) + InRule(key+"/*"); advice != "" {
			t.Errorf("%q: %s", key, advice)
		}
	}
	for _, rule := range []string{"*", "/*", "{identity}/*", "{identity}.*", "com.example.*", "orders.*", "team a *"} {
		if advice := InRule(rule); advice != "" {
			t.Errorf("the rule %q: %s", rule, advice)
		}
	}
}

func TestPatternsOfOtherToolsGetAdvice(t *testing.T) {
	t.Parallel()
	for _, key := range []string{"db?", "db-??/x", "db[a-z]", "db{1..3}", "db{a,b}", "(a|b)/x", "a/.+", `db\d+`, "^db", "db$", "jobs/%", "jobs/#", "a/+/b", "jobs.>", "${TEAM}/x", "{$TEAM}/x", "%TEAM%/x"} {
		if InKey(key) == "" || InPrefix(key) == "" || InRule(key) == "" {
			t.Errorf("%q: got %q as a key, %q as a prefix and %q in a rule", key, InKey(key), InPrefix(key), InRule(key))
		}
	}
	for _, rule := range []string{".*", "shared/.*", "shared/db.*", "db-.*", "db[12]", "a|b", "!db", "{ identity }/*", "{identity}/{user}"} {
		if InRule(rule) == "" {
			t.Errorf("the rule %q gets no advice", rule)
		}
	}
}

func TestOtherEncodingGetsAdviceOnlyInTheAccessRules(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"caf\xe9", "caf\ufffd", "\xff\xfe"} {
		for _, advice := range []string{InRule(text), InRule(text + "/*"), InName(text), InField(text)} {
			if !strings.Contains(advice, "Windows-1252") {
				t.Errorf("%q: got the advice %q, which does not name the encoding", text, advice)
			}
		}
		if advice := InKey(text) + InPrefix(text); advice != "" {
			t.Errorf("the key %q: %s", text, advice)
		}
	}
}
