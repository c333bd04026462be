package operator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/caddylock/caddylock/client/cmd/cli"
	"github.com/caddylock/caddylock/internal/adminapi"
)

// A denial appears in the status once it has been repeated minRepeatedDenials times, most recently
// within recentDenial.
const (
	minRepeatedDenials = 100
	recentDenial       = time.Minute
	maxDenialWarnings  = 3
)

// denialWarnings names the clients that retry a denied request in a loop, which wastes the
// server's CPU.
func (s *screen) denialWarnings(all []adminapi.Denial, now time.Time) string {
	repeated := slices.DeleteFunc(slices.Clone(all), func(d adminapi.Denial) bool {
		return d.Count < minRepeatedDenials || now.Sub(d.Last) > recentDenial
	})
	slices.SortStableFunc(repeated, func(a, b adminapi.Denial) int { return cmp.Compare(b.Count, a.Count) })
	var text strings.Builder
	for i := range repeated[:min(len(repeated), maxDenialWarnings)] {
		text.WriteString(s.warn(denialWarning(&repeated[i]) + seeDenials(s.program)))
	}
	return text.String()
}

func denialWarning(d *adminapi.Denial) string {
	request := d.Op
	if d.Raw() != "" {
		request += " " + cli.QuoteKey(d.Raw())
	}
	client := holderName(&d.Owner)
	if d.Identity == "" && d.ClientName != "" {
		client += " at " + d.Address // The name alone proves nothing.
	}
	return fmt.Sprintf("%s was denied '%s' %d times since %s (%s)",
		client, request, d.Count, d.First.Local().Format(time.DateTime), strings.TrimSpace(d.Reason+" "+d.Limit))
}

func seeDenials(program string) string { return "; see " + program + " denials" }

// maxLimitWarnings limits the identities named in the status.
const maxLimitWarnings = 5

// limitWarnings returns one line for each identity that is near a limit.
func (s *screen) limitWarnings(near []adminapi.Usage) string {
	var text strings.Builder
	for i := range near {
		if i == maxLimitWarnings {
			text.WriteString(s.warn(fmt.Sprintf("%s near a limit; see --json", cli.Count(len(near)-i, "more client is", "more clients are"))))
			break
		}
		text.WriteString(s.warn(nearLimitText(&near[i])))
	}
	return text.String()
}

func nearLimitText(u *adminapi.Usage) string {
	name := cmp.Or(u.Identity, "anonymous clients")
	var parts []string
	for _, resource := range []struct {
		a                *adminapi.Allowance
		singular, plural string
	}{{&u.Keys, "key", "keys"}, {&u.Waiters, "waiter", "waiters"}, {&u.Connections, "connection", "connections"}} {
		if resource.a.Near {
			parts = append(parts, fmt.Sprintf("%d of %s (%s)", resource.a.Used, cli.Count(resource.a.Limit, resource.singular, resource.plural), boundText(resource.a)))
		}
	}
	return fmt.Sprintf("near a limit: %s, %s", name, strings.Join(parts, ", "))
}

func boundText(a *adminapi.Allowance) string {
	text := a.Bound
	if a.Bound == adminapi.BoundShare {
		text = "fair share"
	}
	if a.Refused > 0 {
		text += fmt.Sprintf("; %d rejected", a.Refused)
	}
	return text
}

// maxTokenWarnings limits the access tokens named in the status.
const maxTokenWarnings = 5

// tokenWarnings returns one line for each access token that has expired or expires soon.
func (s *screen) tokenWarnings(expiries []adminapi.TokenExpiry, now time.Time) string {
	var text strings.Builder
	for i, expiry := range expiries {
		if i == maxTokenWarnings {
			text.WriteString(s.warn(fmt.Sprintf("%s expired or expiring soon; see --json", cli.Count(len(expiries)-i, "more access token", "more access tokens"))))
			break
		}
		text.WriteString(s.warn(tokenWarning(&expiry, now)))
	}
	return text.String()
}

func tokenWarning(expiry *adminapi.TokenExpiry, now time.Time) string {
	at := expiry.Until.UTC().Format("2006-01-02 15:04 UTC")
	if expiry.Ended {
		return fmt.Sprintf("an access token of %s expired at %s; remove it from the access rules", expiry.Identity, at)
	}
	return fmt.Sprintf("an access token of %s expires at %s, in %s; give the client a new one", expiry.Identity, at, formatDuration(expiry.Until.Sub(now)))
}

// guesserWarning names a client that guessed fencing tokens, through a bug or on purpose.
func guesserWarning(s *adminapi.Status, program string) string {
	if s.Guesser == nil {
		return ""
	}
	client := s.Guesser.Address
	if label := clientLabel(&s.Guesser.Owner); label != "" {
		client = label + " at " + client
	}
	return "disconnected " + client + " at " + s.Guesser.Time.Local().Format(time.TimeOnly) +
		" for guessing fencing tokens" + seeDenials(program)
}
