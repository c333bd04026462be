package access

import (
	"slices"
	"testing"
	"time"
)

func TestExpiredTokenIsRejected(t *testing.T) {
	t.Parallel()
	day := time.Date(2027, 3, 31, 0, 0, 0, 0, time.UTC)
	first, second, lasting := *hashOf("1"), *hashOf("2"), *hashOf("3")
	written := NewRules(nil, []Client{
		{Name: "a", Tokens: []TokenHash{first, lasting}, Ends: map[TokenHash]time.Time{first: day}},
		{Name: "b", Tokens: []TokenHash{second}, Ends: map[TokenHash]time.Time{second: day.Add(time.Hour)}},
	})
	rules := written
	for _, at := range []struct {
		after time.Duration
		valid []TokenHash
	}{
		{-time.Second, []TokenHash{first, second, lasting}}, {0, []TokenHash{second, lasting}}, {time.Minute, []TokenHash{second, lasting}},
		{time.Hour, []TokenHash{lasting}}, {10000 * time.Hour, []TokenHash{lasting}},
		{30 * time.Minute, []TokenHash{second, lasting}}, {-time.Hour, []TokenHash{first, second, lasting}}, // the clock was set back
	} {
		now := day.Add(at.after)
		rules = rules.At(now)
		if rules.At(now) != rules || rules.Digest() != written.Digest() {
			t.Errorf("%s after the first expiry: At is not stable, or changed the digest", at.after)
		}
		for _, token := range []TokenHash{first, second, lasting} {
			valid := slices.Contains(at.valid, token)
			if client := rules.Identify(&Credentials{Token: &token}); (client != nil) != valid {
				t.Errorf("%s after the first expiry: Identify = %+v, want valid = %t", at.after, client, valid)
			}
			if _, ended := rules.Expired(&token, now); ended == valid {
				t.Errorf("%s after the first expiry: expired = %t, want %t", at.after, ended, !valid)
			}
		}
	}
	if got := rules.TokenExpiries(day, day.Add(time.Hour)); !slices.Equal(got, []TokenExpiry{{"a", day}}) {
		t.Errorf("got the expiries %v, want only a's", got)
	}
	if (*Rules)(nil).At(day) != nil {
		t.Error("At on nil rules is not nil")
	}
}
