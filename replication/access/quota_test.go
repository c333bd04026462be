package access

import (
	"testing"
	"time"
)

func TestMostSpecificQuotaWins(t *testing.T) {
	t.Parallel()
	rules := (&Policy{
		Clients: []Client{{Name: "team-a", Quota: Quota{MaxKeys: 7}}, {Name: "team-b"}},
		Quotas: []PatternQuota{
			{Pattern{Prefix: true}, Quota{MaxKeys: 1, MaxWaiters: 1, MaxConnections: 1}},
			{Pattern{}, Quota{MaxKeys: 2}},
			{Pattern{Name: "team-", Prefix: true}, Quota{MaxKeys: 3, MaxWaiters: 3}},
			{Pattern{Name: "team-b"}, Quota{MaxKeys: 4, MaxLease: time.Hour}},
		},
	}).Rules()
	for identity, want := range map[string]Quota{
		"team-a": {MaxKeys: 7, MaxWaiters: 3, MaxConnections: 1},
		"team-b": {MaxKeys: 4, MaxWaiters: 3, MaxConnections: 1, MaxLease: time.Hour},
		"former": {MaxKeys: 1, MaxWaiters: 1, MaxConnections: 1},
		"":       {MaxKeys: 2},
	} {
		if got := rules.QuotaOf(identity); got != want {
			t.Errorf("QuotaOf(%q) = %+v, want %+v", identity, got, want)
		}
	}
	if got := (*Rules)(nil).QuotaOf("team-a"); got != (Quota{}) {
		t.Errorf("nil rules give the quota %+v, want none", got)
	}
}
