package operator

import (
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

func TestStatusWarnsOfRepeatedDenials(t *testing.T) {
	t.Parallel()
	now := time.Now()
	denial := func(identity, limit string, count int, last time.Time) adminapi.Denial {
		return adminapi.Denial{
			Reason: "quota", Limit: limit, Op: "acquire", Key: adminapi.KeyOf("deploy/prod"), Owner: adminapi.Owner{Identity: identity, Address: "192.0.2.1:5"},
			Count: count, First: now.Add(-time.Hour), Last: last,
		}
	}
	text := (&screen{program: "caddylock"}).denialWarnings([]adminapi.Denial{
		denial("seldom", "max_keys", 99, now), denial("over", "max_keys", 1000, now.Add(-time.Hour)),
		denial("", "", 100, now), denial("team-b", "max_keys", 151500, now),
	}, now)
	since := now.Add(-time.Hour).Format(time.DateTime)
	want := "team-b was denied 'acquire deploy/prod' 151500 times since " + since + " (quota max_keys); see caddylock denials\n" +
		"192.0.2.1:5 was denied 'acquire deploy/prod' 100 times since " + since + " (quota); see caddylock denials\n"
	if strings.TrimPrefix(text, "\n") != want {
		t.Errorf("got\n%s\nwant\n%s", text, want)
	}
}

func TestStatusWarnsOfClientsNearLimit(t *testing.T) {
	t.Parallel()
	near := []adminapi.Usage{
		{Identity: "team-a", Keys: adminapi.Allowance{Used: 70, Limit: 70, Bound: "share", Refused: 3, Near: true}},
		{Waiters: adminapi.Allowance{Used: 1, Limit: 1, Bound: "quota", Near: true}, Connections: adminapi.Allowance{Used: 9, Limit: 10, Bound: "quota", Near: true}},
		{}, {}, {}, {},
	}
	text := new(screen).limitWarnings(near)
	for _, want := range []string{
		"near a limit: team-a, 70 of 70 keys (fair share; 3 rejected)\n",
		"near a limit: anonymous clients, 1 of 1 waiter (quota), 9 of 10 connections (quota)\n",
		"1 more client is near a limit; see --json\n",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("missing %q in\n%s", want, text)
		}
	}
}

func TestStatusWarnsOfExpiringAccessTokens(t *testing.T) {
	t.Parallel()
	now := time.Date(2027, 3, 29, 0, 0, 0, 0, time.UTC)
	ends := []adminapi.TokenExpiry{
		{Identity: "team-a", Until: now.Add(-time.Hour), Ended: true},
		{Identity: "team-b", Until: now.AddDate(0, 0, 3)}, {}, {}, {}, {}, {},
	}
	text := new(screen).tokenWarnings(ends, now)
	for _, want := range []string{
		"an access token of team-a expired at 2027-03-28 23:00 UTC; remove it",
		"an access token of team-b expires at 2027-04-01 00:00 UTC, in 3d", "2 more access tokens expired or expiring soon",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("missing %q in\n%s", want, text)
		}
	}
}

func TestStatusNamesTokenGuesser(t *testing.T) {
	guesser := adminapi.Guesser{Owner: adminapi.Owner{Identity: "team-b", Address: "192.0.2.1:5"}}
	if got := guesserWarning(&adminapi.Status{Guesser: &guesser}, "caddylock"); !strings.Contains(got, "team-b at 192.0.2.1:5") {
		t.Errorf("got %q, want the identity and address", got)
	}
	if got := guesserWarning(&adminapi.Status{}, "caddylock"); got != "" {
		t.Errorf("without a guesser: got %q, want nothing", got)
	}
}
