package script

import (
	"maps"
	"reflect"
	"strings"
	"testing"
)

func TestParseSplitsSteps(t *testing.T) {
	const line = `@b a:  acquire key="é b\n" "" -> ok token=$t`
	got, err := Parse("f", "# comment\n=== title\n\n"+line+"\n")
	want := []Scenario{{File: "f", Title: "title", Steps: []Step{{
		Line: 4, Text: line, Driver: "@b", ID: "a", Verb: "acquire",
		Args: []string{"key=é b\n", ""}, Want: []string{"ok", "token=$t"},
	}}}}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
}

func TestParseNamesMistakes(t *testing.T) {
	for text, want := range map[string]string{
		"open":               "f:1: begin with ===",
		"=== a":              `f: "a" has no steps`,
		"=== a\nopen\n=== a": "f:3: the title is used twice",
		"=== a\nopen \"x":    "f:2: bad quoted text",
		"=== a\nopen ->":     "f:2: write a pattern",
		"=== a\n@b a: -> ok": "f:2: the step has no verb",
	} {
		if _, err := Parse("f", text); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}

func TestLinePatterns(t *testing.T) {
	vars := Vars{"n": "7", "key": "a *"}
	for _, test := range []struct{ pattern, matches, differs string }{
		{"A k", "A#1 k", "A#1 k k"},
		{"A * k", "A 1 k", "A k"},
		{"A#* k", "A#1 k", "A k"},
		{"A#$n ...", "A#7", "A#77 k"},
		{"A|R ...", "R#1 2 k", "K 2 k"},
		{"X !$n|8", "X 9", "X 8"},
		{"K#10.. k", "K#10 k", "K#9 k"},
		{"K 500ms..2s", "K 0.5", "K 2.001"},
		{"K ..$n", "K 7", "K try"},
		{"Q $key", "Q a *", "Q a b"},
		{"Q $x $x", "Q 1 1", "Q 1 2"},
		{"Q $x", "Q 1", "Q "},
		{"Q a*${n}é", "Q abc7é", "Q abc7éé"},
	} {
		for line, want := range map[string]bool{test.matches: true, test.differs: false} {
			if _, got := vars.MatchLine(strings.Fields(test.pattern), line); got != want {
				t.Errorf("%q on %q: got %t, want %t", test.pattern, line, got, want)
			}
		}
	}
}

func TestMatchSetsVariablesInCopy(t *testing.T) {
	vars := Vars{}
	got, ok := vars.Match("$a,$b", "12,34")
	if want := (Vars{"a": "12", "b": "34"}); !ok || !maps.Equal(got, want) || len(vars) > 0 {
		t.Errorf("got %v and the original %v, want %v and an empty original", got, vars, want)
	}
}
