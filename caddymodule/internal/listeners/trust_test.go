package listeners

import (
	"crypto/x509"
	"strings"
	"testing"
)

// A configuration is written as its listeners, each with its ports and its CAs. A CA's letter is its key,
// and all have one name.
func TestListenerIsComparedWithItsOwnSuccessor(t *testing.T) {
	t.Parallel()
	ca := func(key rune) *x509.Certificate {
		return &x509.Certificate{RawSubject: []byte("CA"), RawSubjectPublicKeyInfo: []byte(string(key))}
	}
	parse := func(config string) (all []ClientCAs) {
		for listener := range strings.FieldsSeq(config) {
			ports, keys, _ := strings.Cut(listener, "=")
			l := ClientCAs{Listen: parseListen(strings.Split(ports, ","))}
			for _, key := range keys {
				l.Pools = append(l.Pools, &Trust{CAs: []*x509.Certificate{ca(key)}})
			}
			all = append(all, l)
		}
		return all
	}

	for name, c := range map[string]struct {
		earlier, later string
		dropped        bool
	}{
		"no change":                           {":1=a", ":1=a", false},
		"another CA is added":                 {":1=a", ":1=ba", false},
		"another CA is removed":               {":1=ab", ":1=a", false},
		"another listener loses the CA":       {":1=a :2=a", ":1=a :2=b", false},
		"the listener moves":                  {":1=a :2=b", ":3=a :2=b", false},
		"both listeners move":                 {":1=a :2=b", ":3=a :4=b", false},
		"it is deleted, and another keeps it": {":1=a :2=a", ":2=a", false},
		"a second policy gets the CA":         {":1=a", ":1=aa", false},
		"no known handler has trusted it":     {":1=", ":1=", false},

		"one of its two policies loses the CA":    {":1=aa", ":1=ba", true},
		"the CA is replaced":                      {":1=a", ":1=b", true},
		"client_auth is deleted":                  {":1=a", ":1=", true},
		"another listener keeps the CA":           {":1=a :2=a", ":1=b :2=a", true},
		"a new listener gets the CA":              {":1=a", ":1=b :2=a", true},
		"the listener moves and loses it":         {":1=a :2=a", ":3=b :2=a", true},
		"one of its addresses loses it":           {":1,:2=a", ":1=a :2=b", true},
		"it is deleted, and no other has that CA": {":1=a :2=b", ":2=b", true},
	} {
		earlier := parse(c.earlier)
		if got := HasDropped(earlier, parse(c.later), earlier[0].Listen, ca('a')); got != c.dropped {
			t.Errorf("%s: got %t, want %t", name, got, c.dropped)
		}
	}
}
