package prometheus

import (
	"cmp"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/rulefmt"
	"github.com/prometheus/prometheus/promql"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
)

var promParser = parser.NewParser(parser.Options{})

// ruleGroups reads the rules as Prometheus does.
func ruleGroups(t *testing.T) []rulefmt.RuleGroup {
	t.Helper()
	file, err := os.ReadFile("../../prometheus-alerts.yml")
	if err != nil {
		t.Fatal(err)
	}
	groups, errs := rulefmt.Parse(file, false, model.LegacyValidation, promParser, nil)
	for _, err := range errs {
		t.Error(err)
	}
	if groups == nil {
		t.FailNow()
	}
	return groups.Groups
}

func alerts(t *testing.T) (rules []rulefmt.Rule) {
	t.Helper()
	for _, g := range ruleGroups(t) {
		rules = append(rules, g.Rules...)
	}
	return rules
}

// healthy is a two-node cluster for which no alert should fire.
const healthy = `
	caddy_lock_problems{job="lock", instance="b", code="no-active-node", severity="critical"} 0x40
	caddy_lock_problems{job="lock", instance="b", code="no-majority", severity="critical"} 0x40
	caddy_lock_job_failing{job="lock", instance="a", key="k"} 0x40
	caddy_lock_problems{job="lock", instance="a", code="job-failing", severity="warning"} 0x40
	caddy_lock_role{job="lock", instance="a", role="active"}  1x40
	caddy_lock_role{job="lock", instance="a", role="standby"} 0x40
	caddy_lock_role{job="lock", instance="b", role="active"}  0x40
	caddy_lock_role{job="lock", instance="b", role="standby"} 1x40
	caddy_lock_peer_up{job="lock", instance="a", peer="b:7301"} 1x40
	caddy_lock_peer_up{job="lock", instance="b", peer="a:7301"} 1x40
	caddy_lock_peer_synced{job="lock", instance="a", peer="b:7301"} 1x40
	caddy_lock_peer_synced{job="lock", instance="b", peer="a:7301"} 1x40
	caddy_lock_peer_agrees{job="lock", instance="a", peer="b:7301"} 1x40
	caddy_lock_replication_lag_seconds{job="lock", instance="a", peer="b:7301"} 0.05x40
	caddy_lock_longest_wait_seconds{job="lock", instance="a"} 12x40
	caddy_lock_longest_wait_seconds{job="lock", instance="b"} 12x40
	caddy_lock_failover_unreceived_entries{job="lock", instance="a"} 3x40
	caddy_lock_promotion_duration_seconds_count{job="lock", instance="a", cause="failover"} 1x40
	caddy_lock_failed_handoffs_total{job="lock", instance="a"} 0x40
	caddy_lock_conflicting_grants_total{job="lock", instance="a"} 2x40
	caddy_lock_unread_disconnects_total{job="lock", instance="a"} 0x40
	caddy_lock_expired_leases_total{job="lock", instance="a", awaited="true"} 0x40
	caddy_lock_refusals_total{job="lock", instance="a", code="not-ready"} 0x40
	caddy_lock_storage_writable{job="lock", instance="a"} 1x40
	caddy_lock_journal_writable{job="lock", instance="a"} 1x40
	caddy_lock_disk_stalled{job="lock", instance="a"} 0x40
	caddy_lock_locks_in_doubt{job="lock", instance="a"} 0x40
	caddy_lock_replication_switching{job="lock", instance="a"} 0x40
	caddy_lock_quorum_majority_lost{job="lock", instance="a"} 0x40
	caddy_lock_quorum_voters{job="lock", instance="a"} 0x40
	caddy_lock_quorum_reachable_voters{job="lock", instance="a"} 0x40
	caddy_lock_refusals_total{job="lock", instance="a", code="denied"} 0x40
	caddy_lock_refusals_total{job="lock", instance="a", code="taken"} 0+5x40
`

// scenarios lists cluster states and the alerts that should fire for each.
var scenarios = map[string]struct {
	// overrides replace the series with the same labels in the healthy cluster.
	overrides string
	fires     []string
}{
	"healthy": {},
	"two nodes report an expired certificate": {
		`caddy_lock_problems{job="lock", instance="a", code="certificate-expired", severity="critical"} 1x40
		caddy_lock_problems{job="lock", instance="b", code="certificate-expired", severity="critical"} 1x40`, []string{"CaddyLockCriticalProblem"},
	},
	"a certificate is near its end": {
		`caddy_lock_problems{job="lock", instance="a", code="certificate-expiring", severity="warning"} 1x40`, []string{"CaddyLockProblem"},
	},
	"the audit volume is full": {
		`caddy_lock_problems{job="lock", instance="a", code="audit-stalled", severity="critical"} 1x40`, []string{"CaddyLockAuditStalled"},
	},
	"a pool idles": {`caddy_lock_problems{job="lock", instance="a", code="pool-idle", severity="info"} 1x40`, []string{"CaddyLockPoolIdle"}},
	"a job fails": {
		`caddy_lock_problems{job="lock", instance="a", code="job-failing", severity="warning"} 1x40
		caddy_lock_job_failing{job="lock", instance="a", key="k"} 1x40`, []string{"CaddyLockJobFailing"},
	},
	"the active node is not scraped, but its standby reaches it": {`caddy_lock_role{job="lock", instance="a", role="active"} 1x20 stale`, nil},
	"the active node is gone, and its standby still waits for it": {
		`caddy_lock_role{job="lock", instance="a", role="active"} 1x20 stale
		caddy_lock_peer_up{job="lock", instance="b", peer="a:7301"} 0x40`, []string{"CaddyLockNobodyActive", "CaddyLockPeerDown"},
	},
	"a problem has an alert of its own": {`caddy_lock_problems{job="lock", instance="a", code="peer-unreachable", severity="warning"} 1x40`, nil},
	"an upgrade is under way":           {`caddy_lock_problems{job="lock", instance="a", code="versions-differ", severity="info"} 1x40`, nil},
	"no node is active": {
		`caddy_lock_role{job="lock", instance="a", role="active"} 0x40
		caddy_lock_problems{job="lock", instance="b", code="no-active-node", severity="critical"} 1x40`, []string{"CaddyLockNobodyActive"},
	},
	"another cluster does not answer any more": {
		`caddy_lock_role{job="other", instance="a", role="active"} 1x20 _x20`, []string{"CaddyLockNobodyAnswers"},
	},
	"both are active": {
		`caddy_lock_role{job="lock", instance="b", role="active"} 1x40`, []string{"CaddyLockSeveralActive"},
	},
	"a key had two holders": {
		`caddy_lock_conflicting_grants_total{job="lock", instance="a"} 0x30 1x9`, []string{"CaddyLockTwoHolders"},
	},
	"leases expire without waiters": {`caddy_lock_expired_leases_total{job="lock", instance="a", awaited="false"} 0+100x40`, nil},
	"the standby is gone": {
		`caddy_lock_peer_up{job="lock", instance="a", peer="b:7301"} 0x40
		caddy_lock_peer_synced{job="lock", instance="a", peer="b:7301"} 0x40`,
		[]string{"CaddyLockNoStandby", "CaddyLockPeerDown"},
	},
	"the standby has no access rules": {
		`caddy_lock_peer_agrees{job="lock", instance="a", peer="b:7301"} 0x40`, []string{"CaddyLockNodesDiffer"},
	},
	"the standby does not keep up": {
		`caddy_lock_replication_lag_seconds{job="lock", instance="a", peer="b:7301"} 0+1x40`, []string{"CaddyLockStandbyBehind"},
	},
	"a node crashes again and again": {
		`caddy_lock_promotion_duration_seconds_count{job="lock", instance="a", cause="failover"} 0+1x40`,
		[]string{"CaddyLockFailovers", "CaddyLockDecisionsLost"},
	},
	"two failovers within half an hour": {
		`caddy_lock_promotion_duration_seconds_count{job="lock", instance="a", cause="failover"} 1x14 2x14 3x10`,
		[]string{"CaddyLockDecisionsLost"},
	},
	"three failovers within half an hour": {
		`caddy_lock_promotion_duration_seconds_count{job="lock", instance="a", cause="failover"} 1x14 2x7 3x7 4x8`,
		[]string{"CaddyLockFailovers", "CaddyLockDecisionsLost"},
	},
	"three handoffs fail": {`caddy_lock_failed_handoffs_total{job="lock", instance="a"} 0x14 1x7 2x7 3x8`, nil},
	"a dozen holders die": {
		`caddy_lock_expired_leases_total{job="lock", instance="a", awaited="true"} 0x28 12x10`, []string{"CaddyLockHoldersDie"},
	},
	"the data directory cannot be written": {
		`caddy_lock_storage_writable{job="lock", instance="a"} 1x20 0x19`, []string{"CaddyLockStorageFails"},
	},
	"the journal cannot be written": {
		`caddy_lock_journal_writable{job="lock", instance="a"} 1x20 0x19`, []string{"CaddyLockJournalFails"},
	},
	"the disk hangs": {
		`caddy_lock_disk_stalled{job="lock", instance="a"} 0x20 1x19`, []string{"CaddyLockDiskStalled"},
	},
	"locks were lost": {
		`caddy_lock_locks_in_doubt{job="lock", instance="a"} 0x20 1x19`, []string{"CaddyLockLocksInDoubt"},
	},
	"a switch of the replication mode hangs": {
		`caddy_lock_replication_switching{job="lock", instance="a"} 1x40`, []string{"CaddyLockSwitchPending"},
	},
	"all three voters are reachable": {
		`caddy_lock_quorum_voters{job="lock", instance="a"} 3x40
		caddy_lock_quorum_reachable_voters{job="lock", instance="a"} 3x40`, nil,
	},
	"three of four voters are reachable": {
		`caddy_lock_quorum_voters{job="lock", instance="a"} 4x40
		caddy_lock_quorum_reachable_voters{job="lock", instance="a"} 3x40`, []string{"CaddyLockNoSpareVoter"},
	},
	"a standby is cut off from the majority": {`caddy_lock_quorum_majority_lost{job="lock", instance="b"} 1x40`, nil},
	"the majority is lost": {
		`caddy_lock_role{job="lock", instance="a", role="active"} 0x40
		caddy_lock_problems{job="lock", instance="b", code="no-majority", severity="critical"} 1x40
		caddy_lock_quorum_majority_lost{job="lock", instance="a"} 1x40
		caddy_lock_quorum_majority_lost{job="lock", instance="b"} 1x40`, []string{"CaddyLockNobodyActive", "CaddyLockMajorityLost"},
	},
	"handoffs fail": {
		`caddy_lock_failed_handoffs_total{job="lock", instance="a"} 0+1x40`, []string{"CaddyLockHandoffsFail"},
	},
	"a client waits for a long time": {
		`caddy_lock_longest_wait_seconds{job="lock", instance="a"} 0+60x40`, []string{"CaddyLockLongWait"},
	},
	"holders die": {
		`caddy_lock_expired_leases_total{job="lock", instance="a", awaited="true"} 0+1x40`, []string{"CaddyLockHoldersDie"},
	},
	"clients are refused": {
		`caddy_lock_refusals_total{job="lock", instance="a", code="not-ready"} 0+1x40`, []string{"CaddyLockRefusesClients"},
	},
	"clients are denied": {
		`caddy_lock_refusals_total{job="lock", instance="a", code="denied"} 0+1x40`, []string{"CaddyLockDenies"},
	},
	"a client has nearly all keys that it may have": {
		`caddy_lock_identity_used{job="lock", instance="a", identity="team-a", of="keys"} 80x40
		caddy_lock_identity_limit{job="lock", instance="a", identity="team-a", of="keys"} 100x40`, []string{"CaddyLockClientNearLimit"},
	},
	"a standby has a smaller limit for a client": {
		`caddy_lock_identity_used{job="lock", instance="b", identity="team-a", of="keys"} 80x40
		caddy_lock_identity_limit{job="lock", instance="b", identity="team-a", of="keys"} 90x40`, nil,
	},
	"a job has never run": {
		`caddy_lock_last_grant_timestamp_seconds{job="lock", instance="a", key="k"} 0x40
		caddy_lock_monitored_since_timestamp_seconds{job="lock", instance="a", key="k"} 1x40
		caddy_lock_grant_interval_seconds{job="lock", instance="a", key="k"} 90x40`, []string{"CaddyLockJobDidNotRun"},
	},
	"a job runs, but one node does not know it": {
		`caddy_lock_last_grant_timestamp_seconds{job="lock", instance="a", key="k"} 1+60x40
		caddy_lock_last_grant_timestamp_seconds{job="lock", instance="b", key="k"} 0x40
		caddy_lock_monitored_since_timestamp_seconds{job="lock", instance="b", key="k"} 1x40
		caddy_lock_grant_interval_seconds{job="lock", instance="a", key="k"} 90x40`, nil,
	},
	"clients do not read": {
		`caddy_lock_unread_disconnects_total{job="lock", instance="a"} 0+1x40`, []string{"CaddyLockClientsDoNotRead"},
	},
}

// Each alert must fire in its own scenarios and in no other.
func TestAlertsFireWhenTheyShould(t *testing.T) {
	rules := alerts(t)
	for name, c := range scenarios {
		t.Run(name, func(t *testing.T) {
			data := replace(scraped(t, healthy), scraped(t, c.overrides))
			var fires []string
			for _, rule := range rules {
				if isFiring(t, &rule, data) {
					fires = append(fires, rule.Alert)
				}
			}
			if !slices.Equal(fires, c.fires) {
				t.Errorf("got the alerts %q, want %q", fires, c.fires)
			}
		})
	}
}

func isDoubt(rule rulefmt.Rule) bool { return rule.Alert == "CaddyLockLocksInDoubt" }

func TestOnlyTheDoubtOverridesTheOperatorsInterval(t *testing.T) {
	for _, group := range ruleGroups(t) {
		for _, rule := range group.Rules {
			if group.Interval != 0 && !isDoubt(rule) {
				t.Errorf("%s has the interval %s, want none", rule.Alert, group.Interval)
			}
		}
	}
}

func TestDoubtOfAMinuteFiresUnlessAPeerIsStillStarting(t *testing.T) {
	const defaultInterval = time.Minute
	groups := ruleGroups(t)
	group := groups[slices.IndexFunc(groups, func(g rulefmt.RuleGroup) bool { return slices.ContainsFunc(g.Rules, isDoubt) })]
	rule := group.Rules[slices.IndexFunc(group.Rules, isDoubt)]
	interval := cmp.Or(time.Duration(group.Interval), defaultInterval)
	for name, c := range map[string]struct {
		doubt, peerUp string
		fires         bool
	}{
		"a single node loses power":   {"_x9 1 0x30", "_x40", true},
		"a cluster loses power":       {"_x9 1 0x30", "_x9 1x31", true},
		"a peer starts a minute late": {"_x9 1 0x30", "_x9 0 1x30", false},
		"a peer stays away longer":    {"_x9 1 1 0x29", "_x9 0 0 1x29", true},
	} {
		data := scraped(t, `caddy_lock_locks_in_doubt{job="lock", instance="a"} `+c.doubt+`
			caddy_lock_peer_up{job="lock", instance="a", peer="b"} `+c.peerUp)
		for first := time.Duration(0); first < interval; first += 5 * time.Second {
			if sent := notificationsAt(t, &rule, data, first, interval); (sent != nil) != c.fires {
				t.Errorf("%s, evaluated from %s on: got the notifications %q, want an alert: %t", name, first, sent, c.fires)
			}
		}
	}
}

func TestOnlyLastingSilenceOfASingleNodeFires(t *testing.T) {
	for values, want := range map[string][]string{
		"1x20 stale 1x20":   nil,
		"_ 1x40":            nil,
		"1x20 stale _ 1x20": {"CaddyLockNobodyAnswers"},
		"_x40":              {"CaddyLockNobodyAnswers"},
	} {
		data := scraped(t, `caddy_lock_role{job="lock", instance="a", role="active"} `+values)
		var fired []string
		for _, rule := range alerts(t) {
			if strings.HasPrefix(rule.Alert, "CaddyLockNobody") && notifications(t, &rule, data) != nil {
				fired = append(fired, rule.Alert)
			}
		}
		if !slices.Equal(fired, want) {
			t.Errorf("scrapes %q: got the alerts %q, want %q", values, fired, want)
		}
	}
}

func TestAlertOfAJobLastsAsLongAsItsTrouble(t *testing.T) {
	const (
		ofJob    = `{job="lock", instance="a", key="k"} `
		failing  = "caddy_lock_job_failing" + ofJob
		lastRun  = "caddy_lock_last_grant_timestamp_seconds" + ofJob
		interval = "\ncaddy_lock_grant_interval_seconds" + ofJob
	)
	rules := alerts(t)
	for name, c := range map[string]struct{ scrapes, want string }{
		"one failure":                  {failing + "0x9 1 0x30", ""},
		"one failure before a restart": {failing + "0x9 1 stale 0x30", ""},
		"one failure for four minutes": {failing + "0x9 1x3 0x30", ""},
		"two failures":                 {failing + "0x9 1 0 0 1 0x30", ""},
		"four of five runs fail":       {failing + strings.Repeat("1 1 1 1 0 ", 9), "firing"},
		"failing through a restart":    {failing + "1x20 stale 1x20", "firing"},
		"failing with rare scrapes":    {failing + strings.Repeat("1 _ _ ", 14), "firing"},
		"failing, then mended":         {failing + "1x35 0x5", "firing resolved"},
		"failing, then retired":        {failing + "1x35 stale", "firing resolved"},
		"overdue through a restart":    {lastRun + "1x20 stale 1x20" + interval + "90x20 stale 90x20", "firing"},
		"overdue, then run":            {lastRun + "1x39 2400" + interval + "90x40", "firing resolved"},
		"overdue, then retired":        {lastRun + "1x35 stale" + interval + "90x35 stale", "firing resolved"},
		"on time, then retired":        {lastRun + "0+60x20 stale" + interval + "61x20 stale", ""},
		"late only between scrapes":    {lastRun + "-55+60x40" + interval + "90x40", ""},
	} {
		var sent []string
		for _, rule := range rules {
			if strings.HasPrefix(rule.Alert, "CaddyLockJob") {
				sent = append(sent, notifications(t, &rule, scraped(t, c.scrapes))...)
			}
		}
		if got := strings.Join(sent, " "); got != c.want {
			t.Errorf("%s: Prometheus sends %q, want %q", name, got, c.want)
		}
	}
}

func TestEachFailingJobHasOneAlertWithItsKey(t *testing.T) {
	want := []string{"a/1", "a/2", "a/3", "b/1", "b/2", "b/3"}
	data := scraped(t, healthy)
	for _, key := range want {
		for _, node := range []string{"a", "b"} {
			data = append(data, scraped(t, `caddy_lock_job_failing{job="lock", instance="`+node+`", key="`+key+`"} 1x40`)...)
		}
	}

	var got []string
	for _, rule := range alerts(t) {
		for _, sample := range evaluate(t, &rule, data, endOfData) {
			got = append(got, sample.Metric.Get("key"))
		}
	}
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("got alerts for the keys %q, want %q", got, want)
	}
}

func TestEveryAlertHasScenario(t *testing.T) {
	for _, rule := range alerts(t) {
		tried := false
		for _, c := range scenarios {
			tried = tried || slices.Contains(c.fires, rule.Alert)
		}
		if !tried {
			t.Errorf("no scenario fires %s", rule.Alert)
		}
	}
}

func replace(all, overrides series) series {
	for _, one := range overrides {
		all = slices.DeleteFunc(all, func(s storage.Series) bool { return labels.Equal(s.Labels(), one.Labels()) })
		all = append(all, one)
	}
	return all
}

const endOfData = 40 * time.Minute

// evaluate returns the result of a rule's expression at a time since the first sample.
func evaluate(t *testing.T, rule *rulefmt.Rule, data series, at time.Duration) promql.Vector {
	t.Helper()
	engine := promql.NewEngine(promql.EngineOpts{MaxSamples: 100000, Timeout: time.Minute, Parser: promParser})
	query, err := engine.NewInstantQuery(t.Context(), data, nil, rule.Expr, time.Unix(0, 0).Add(at))
	if err != nil {
		t.Fatal(err)
	}
	defer query.Close()
	found, err := query.Exec(t.Context()).Vector()
	if err != nil {
		t.Fatalf("%s: %v", rule.Alert, err)
	}
	return found
}

// notifications returns "firing" and "resolved" in the order in which Prometheus would send them for a rule.
func notifications(t *testing.T, rule *rulefmt.Rule, data series) []string {
	t.Helper()
	return notificationsAt(t, rule, data, 0, 15*time.Second)
}

// notificationsAt is like notifications, for a rule that is evaluated at first and then at every step.
func notificationsAt(t *testing.T, rule *rulefmt.Rule, data series, first, step time.Duration) (sent []string) {
	t.Helper()
	pendingSince := first
	wasFiring := false
	for at := first; at <= endOfData; at += step {
		if len(evaluate(t, rule, data, at)) == 0 {
			pendingSince = at + step
		}
		firing := at-pendingSince >= time.Duration(rule.For)
		switch {
		case firing && !wasFiring:
			sent = append(sent, "firing")
		case wasFiring && !firing:
			sent = append(sent, "resolved")
		}
		wasFiring = firing
	}
	return sent
}

var labelUsed = regexp.MustCompile(`\$labels\.(\w+)`)

// isFiring reports whether the rule fires at the end of the data. It also checks that the rule
// fires only once, that the labels in its summary exist, and that a displayed increase, which
// Prometheus extrapolates, is a whole number.
func isFiring(t *testing.T, rule *rulefmt.Rule, data series) bool {
	t.Helper()
	found := evaluate(t, rule, data, endOfData)
	if len(found) > 1 {
		t.Errorf("%s fires %d times: %s", rule.Alert, len(found), found)
	}
	for _, sample := range found {
		if strings.Contains(rule.Annotations["summary"], "$value") && strings.Contains(rule.Expr, "increase(") && sample.F != math.Trunc(sample.F) {
			t.Errorf("%s shows the value %v, want a whole number", rule.Alert, sample.F)
		}
		for _, used := range labelUsed.FindAllStringSubmatch(rule.Annotations["summary"], -1) {
			if !sample.Metric.Has(used[1]) {
				t.Errorf("%s uses the label %s, which %s lacks", rule.Alert, used[1], sample.Metric)
			}
		}
	}
	return len(found) > 0
}
