package prometheus

import (
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/rulefmt"
)

// shardAlert returns the rule that the guide to spreads prints.
func shardAlert(t *testing.T) *rulefmt.Rule {
	t.Helper()
	page, err := os.ReadFile("../../../docs/use/spread.md")
	if err != nil {
		t.Fatal(err)
	}
	block := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindSubmatch(page)
	if block == nil {
		t.Fatal("the guide prints no rule")
	}
	file := "groups:\n- name: outbox\n  rules:\n  " + strings.ReplaceAll(string(block[1]), "\n", "\n  ")
	groups, errs := rulefmt.Parse([]byte(file), false, model.LegacyValidation, promParser, nil)
	if len(errs) > 0 {
		t.Fatal(errs)
	}
	return &groups.Groups[0].Rules[0]
}

// Each event happens in the 20th minute. A gauge is 0 in a replica that has never served the shard.
func TestShardAlertFiresWithinFourMinutesOfAFaultAndNeverOtherwise(t *testing.T) {
	const (
		onA      = `shard_progress_seconds{job="outbox", instance="a", shard="3"} `
		onB      = "\n" + `shard_progress_seconds{job="outbox", instance="b", shard="3"} `
		other    = "\n" + `shard_progress_seconds{job="outbox", instance="c", shard="4"} 0+60x40`
		untilNow = "0+60x20 "
	)
	rule := shardAlert(t)
	for name, c := range map[string]struct{ scrapes, want, labels string }{
		"one replica serves the shard":    {onA + "0+60x40" + onB + "0x40" + other, "", ""},
		"a handover":                      {onA + untilNow + "1200x19" + onB + "0x20 1260+60x19" + other, "", ""},
		"a deploy":                        {onA + untilNow + "stale" + onB + "_x21 1260+60x19" + other, "", ""},
		"a crash":                         {onA + untilNow + "stale" + onB + "0x21 1320+60x18" + other, "", ""},
		"the only replica restarts":       {onA + untilNow + "stale 1320+60x18", "", ""},
		"a deploy adds the shard":         {onA + "_x21 0 1320+60x18" + other, "", ""},
		"a deploy removes the shard":      {onA + untilNow + "stale" + other, "", ""},
		"the work hangs, fails or pauses": {onA + untilNow + "1200x19" + onB + "0x40" + other, "firing", `{shard="3"}`},
		"the work hangs for ten minutes":  {onA + untilNow + "1200x9 1860+60x9" + other, "firing resolved", `{shard="3"}`},
		"no replica takes a new shard":    {onA + "_x21 0x19" + other, "firing", `{shard="3"}`},
		"the shard kills its replica":     {onA + untilNow + strings.Repeat("stale 0 ", 10) + other, "firing", `{shard="3"}`},
		"no replica runs":                 {onA + untilNow + "stale", "firing", `{job="outbox"}`},
	} {
		data := scraped(t, c.scrapes)
		if got := strings.Join(notifications(t, rule, data), " "); got != c.want {
			t.Errorf("%s: Prometheus sends %q, want %q", name, got, c.want)
		}
		if c.want == "" {
			continue
		}
		for _, at := range []time.Duration{24*time.Minute - time.Duration(rule.For), 24 * time.Minute} {
			if found := evaluate(t, rule, data, at); len(found) != 1 || found[0].Metric.String() != c.labels {
				t.Errorf("%s: got %s after %s, want one alert with the labels %s", name, found, at, c.labels)
			}
		}
	}
}
