package docs

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestReservationsPageRuns(t *testing.T) {
	t.Parallel()
	const page = "docs/use/reservations.md"
	r := newTeamMember(t)
	r.install("deploy.sh", "#!/bin/sh\necho deployed")

	// In this zone it is about noon, so the page's times have not passed.
	zone := fmt.Sprintf("%+03d:00", 12-time.Now().UTC().Hour())
	script := strings.Join([]string{
		r.block(connectPage, "set -a"), r.block(page, "acquire"), "caddylock run billing/staging --try -- true || true",
		r.block(page, `--token "$token" --lease`), r.block(page, "caddylock show"), r.block(page, "caddylock keep"), "caddylock query billing/staging",
	}, "\n")
	r.expect(strings.NewReplacer("17:00", "17:00"+zone, "18:30", "18:30"+zone).Replace(script),
		`(?s)so far; note: "customer demo"; its lease ends .*^deployed$.*^note +"customer demo"$.*^billing/staging free$`)
}
