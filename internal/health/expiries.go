package health

import (
	"slices"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
)

// A certificate is a problem in the last tenth of its life, but for at most certificateNotice. Caddy and
// other tools renew well before that, so a short-lived certificate causes no warning.
const (
	certificateNotice = 30 * 24 * time.Hour
	partsOfLife       = 10
)

func (j *judge) expiries() {
	for _, token := range j.TokenEnds {
		e := adminapi.Expiry{Kind: adminapi.ExpiryToken, Name: token.Identity, Until: token.Until}
		if token.Ended {
			j.reportExpiry(tokenExpired, &e)
		} else {
			j.reportExpiry(tokenExpiring, &e)
		}
	}

	for i := range j.Expiries {
		e := &j.Expiries[i]
		e.Left = adminapi.Seconds(min(e.Until.Sub(j.now), longestLeft))
		if e.Kind != adminapi.ExpiryToken {
			j.certificate(e)
		} else if slices.ContainsFunc(j.TokenEnds, func(t adminapi.TokenExpiry) bool { return t.Until.Equal(e.Until) }) {
			e.Severity = adminapi.Warning
		}
	}
}

// longestLeft keeps the time until the year 9999, which stands for no end, within a duration.
const longestLeft = 200 * 365 * 24 * time.Hour

func (j *judge) certificate(e *adminapi.Expiry) {
	if e.FileError != "" {
		e.Severity = certificateUnusable.Severity
		j.report(certificateUnusable, "The files of the "+e.Subject()+" have become unusable, so it lasts only until a restart.", e.File, e.FileError).Node = e.Node
	}

	left := time.Duration(e.Left)
	switch {
	case left <= 0 && e.Kind == adminapi.ExpiryCA && !e.Served:
		j.reportExpiry(caExpired, e)
	case left <= 0:
		j.reportExpiry(certificateExpired, e)
	case left < min(certificateNotice, e.Until.Sub(e.From)/partsOfLife):
		j.reportExpiry(certificateExpiring, e)
	}
}

func (j *judge) reportExpiry(kind *Kind, e *adminapi.Expiry) {
	verb, rest := " expired at ", ""
	if left := e.Until.Sub(j.now); left > 0 {
		verb, rest = " expires at ", adminapi.DurationText(left)+" left"
	}

	e.Severity = kind.Severity
	problem := j.report(kind, "The "+e.Subject()+verb+timeText(e.Until)+".", e.File, rest)
	problem.Node = e.Node
	if e.Kind == adminapi.ExpiryCA {
		problem.Advice = caExpired.advice
	}
}
