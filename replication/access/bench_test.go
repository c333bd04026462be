package access

import "testing"

// BenchmarkMay uses typical rules: a few grants for the client and a few shared ones.
func BenchmarkMay(b *testing.B) {
	rules := NewRules([]Grant{{Right: Query, Key: "public/", Prefix: true}, {Right: Acquire, Key: "shared/", Prefix: true}},
		[]Client{{Name: "a", Grants: []Grant{{Right: Query, Key: "a/", Prefix: true}, {Right: Acquire, Key: "a/", Prefix: true}}}})
	client, key := &rules.clients[0], []byte("a/orders/1234")
	for b.Loop() {
		if !client.May(Acquire, key) {
			b.Fatal("denied, want allowed")
		}
	}
}
