package keypattern

import (
	"strings"
	"testing"
)

func TestPatternNamesItsKeysInOrder(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]string{
		"gpu/0":            "gpu/0",
		"gpu/{9..11}":      "gpu/9 gpu/10 gpu/11",
		"db{09..10}":       "db09 db10",
		"{b,a}/{0..1}/x":   "b/0/x b/1/x a/0/x a/1/x",
		"{tenant}/{5..5}}": "{tenant}/5}",
	} {
		if keys, err := Keys(pattern); err != nil || strings.Join(keys, " ") != want {
			t.Errorf("%s: got %q, %v; want %s", pattern, keys, err, want)
		}
	}
}

func TestBadPatternIsRejectedWithItsCause(t *testing.T) {
	t.Parallel()
	for pattern, want := range map[string]string{
		"{0..256}":                          "more than 256 keys",
		"{0..16}{0..15}":                    "more than 256 keys",
		"{3..1}":                            "smaller number first",
		"{0..$N}":                           "no range",
		"{0..3,7}":                          "no range",
		"{a, b}":                            "space",
		"{a,{0..1}}":                        "inside other braces",
		"{a,b}" + strings.Repeat("k", 1024): "1024 bytes",
	} {
		if keys, err := Keys(pattern); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%.20s: got %d keys, %v; want an error with %q", pattern, len(keys), err, want)
		}
	}
}
