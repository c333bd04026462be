package health

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/test/doctable"
)

var now = time.Date(2027, 3, 29, 0, 0, 0, 0, time.UTC)

const (
	day  = 24 * time.Hour
	hour = adminapi.Seconds(time.Hour)
)

// scene is the status of a cluster of three, as its node a sees it.
type scene struct {
	adminapi.Status
	a, b, c *adminapi.Peer
	denials []adminapi.Denial
}

// judged returns a healthy scene after the change and the verdict.
func judged(change func(*scene)) *scene {
	s := &scene{Status: adminapi.Status{
		Source: adminapi.Source{Node: "a", Role: "active", Active: "a"}, Version: "v1", Journal: adminapi.Journal{Mode: "on"}, Replication: "sync",
		Limits: adminapi.Limits{Keys: 100, KeysLimitedBy: "max_keys", MaxConnections: 10},
		Peers: []adminapi.Peer{
			{Address: "a", This: true, Role: "active", Synced: true, Version: "v1"},
			{Address: "b", Linked: true, Role: "standby", Synced: true, Version: "v1"},
			{Address: "c", Linked: true, Role: "standby", Synced: true},
		},
	}}
	s.a = &s.Peers[0]
	s.b = &s.Peers[1]
	s.c = &s.Peers[2]

	change(s)
	Judge(&s.Status, s.denials, now)
	return s
}

func (s *scene) quorum(reachable int) {
	s.Quorum = &adminapi.Quorum{Voters: 3, Reachable: reachable, Needed: 2, Majority: reachable >= 2}
	for i := range s.Peers {
		s.Peers[i].Voter = true
	}
}

func (s *scene) followB() {
	s.Role, s.Active = "standby", "b"
	s.a.Role, s.b.Role = "standby", "active"
}

func (s *scene) certificate(kind string, life, left time.Duration) {
	s.Expiries = append(s.Expiries, adminapi.Expiry{Kind: kind, Name: "lock", Node: "b", File: "/cert.pem", From: now.Add(left - life), Until: now.Add(left)})
}

func (s *scene) deny(owner adminapi.Owner, count int, ago time.Duration) {
	owner.Address = "192.0.2.1:5"
	s.denials = append(s.denials, adminapi.Denial{
		Reason: "quota", Limit: "max_keys", Op: "acquire", Key: adminapi.KeyOf("k"), Owner: owner, Count: count, First: now.Add(-day), Last: now.Add(-ago),
	})
}

func (s *scene) job(k adminapi.MonitoredKey) {
	k.Key, k.Interval = adminapi.KeyOf("job"), hour
	s.Monitored = append(s.Monitored, k)
}

func (s *scene) block(cause string, lasted time.Duration) {
	s.Blocked = &adminapi.Blocked{Cause: cause, Lasted: adminapi.Seconds(lasted)}
}

// verdicts has the exact codes of each scene, and a pattern for its texts and states.
var verdicts = map[string]struct {
	codes, text string
	change      func(*scene)
}{
	"healthy cluster": {"", "a: serving clients.*b: in sync", func(*scene) {}},
	"healthy quorum":  {"", "", func(s *scene) { s.quorum(3) }},
	"healthy standby": {"", "a: in sync", (*scene).followB},
	"single node":     {"", "", func(s *scene) { s.Peers, s.Active = nil, "" }},
	"drained standby": {"", "b: in sync, no failback for 1h", func(s *scene) { s.b.HeldOff = hour }},
	"stopped node":    {"no-active-node", "has stopped", func(s *scene) { s.Peers, s.Role = nil, "" }},
	"one down":        {"peer-unreachable", "c is unreachable. refused", func(s *scene) { s.c.Linked, s.c.Error = false, "refused" }},
	"none in sync":    {"no-standby peer-unreachable catching-up", "b: catching up", func(s *scene) { s.b.Synced, s.c.Linked = false, false }},
	"down and silent": {"no-standby peer-unreachable peer-unreachable", "", func(s *scene) { s.b.Linked, s.c.Role = false, "" }},
	"two active":      {"several-active", "a, b", func(s *scene) { s.b.Role = "active" }},
	"start that waits for a peer": {"no-active-node peer-unreachable", "This node knows no active node.*waits for c.*a: waiting for its peers.*b: waiting for its peers", func(s *scene) {
		s.Active, s.c.Linked = "", false
		*s.a = adminapi.Peer{Address: "a", This: true, Role: "starting", Error: "it waits for c"}
		s.b.Role, s.b.Synced = "starting", false
	}},
	"standby without a link to the active node": {"peer-unreachable", "a: waiting for its peers", func(s *scene) {
		s.followB()
		s.a.Synced, s.b.Linked = false, false
	}},
	"switch of modes": {"switch-pending", "still sync. c is down.*b: waiting for the switch", func(s *scene) {
		s.Switching = "c is down"
		s.b.Synced, s.b.OtherMode = false, true
	}},
	"slow standby": {"standby-behind", "1h behind", func(s *scene) { s.b.LagTime = new(hour) }},
	"voter that lags for a moment": {"", "", func(s *scene) {
		s.quorum(3)
		s.b.Synced, s.b.LagTime = false, new(adminapi.Seconds(time.Second))
	}},
	"two of three voters": {"no-spare-voter", "", func(s *scene) { s.quorum(2) }},
	"one of three voters": {"no-majority", "recover --help", func(s *scene) { s.quorum(1) }},
	"new voter": {"voters-differ", "in c.*c: in sync, not a voter yet", func(s *scene) {
		s.quorum(3)
		s.Quorum.Error, s.c.Voter = "they differ in c", false
	}},
	"other journal":        {"nodes-differ", "journal off", func(s *scene) { s.b.Error, s.b.Differences = "journal off", "journal off" }},
	"own rules stand out":  {"nodes-differ", "differently from all other nodes", func(s *scene) { s.b.Differences, s.c.Differences = "rules", "rules" }},
	"other list and rules": {"peer-trouble nodes-differ", "attention. list See", func(s *scene) { s.b.Error, s.b.Differences = "list; rules", "rules" }},
	"half upgraded":        {"versions-differ", "a runs v1\nb runs v2", func(s *scene) { s.b.Version = "v2" }},
	"0.10 beside 0.1": {"versions-differ", "a runs v0.10.0\nb runs v0.1.0", func(s *scene) {
		s.Version, s.a.Version, s.b.Version, s.c.Version = "v0.10.0", "v0.10.0", "v0.1.0", "v0.10.0"
	}},
	"deaf active node": {"clients-shut-out", "a: clients cannot connect", func(s *scene) { s.a.ShutsOutClients = true }},
	"deaf standby":     {"peer-trouble", "", func(s *scene) { s.b.ShutsOutClients = true }},

	"doubt":     {"locks-in-doubt", "granted again. damaged Wait until the doubt ends", func(s *scene) { s.Doubt = &adminapi.Doubt{Cause: "damaged"} }},
	"slow disk": {"disk-slow", "", func(s *scene) { s.Journal.Slow = true }},
	"full disk": {"journal-fails storage-fails", "", func(s *scene) { s.Journal.Error, s.StorageError = "full", "full" }},
	"stalled active node, seen by a standby": {"disk-stalled", "b: grants nothing", func(s *scene) {
		s.followB()
		s.b.Stalled = true
	}},
	"doubt while a node is down": {"locks-in-doubt peer-unreachable", "Start any node that is down.*gone for good, remove it from peers", func(s *scene) {
		s.Doubt = &adminapi.Doubt{}
		s.c.Linked = false
	}},
	"lost log while a voter is down": {"locks-in-doubt peer-unreachable", `may have the locks\. To accept`, func(s *scene) {
		s.quorum(3)
		s.Doubt = &adminapi.Doubt{Wait: hour}
		s.c.Linked = false
	}},
	"wait before a founding": {"locks-in-doubt", `expired\. copied\nthe wait lasts for another 30s Wait`, func(s *scene) {
		s.quorum(3)
		s.Doubt = &adminapi.Doubt{Cause: "copied", Wait: adminapi.Seconds(30 * time.Second), Until: now.Add(14 * day)}
	}},
	"replaced data": {"data-replaced", "other data.*Restart the node", func(s *scene) {
		s.Journal, s.StorageError = adminapi.Journal{Error: "replaced", Stalled: true, Replaced: true}, "replaced"
	}},
	"replaced data of a private node": {"data-replaced", "still limits requests.*leave out the folders lock", func(s *scene) {
		s.Journal, s.StorageError = adminapi.Journal{Error: "replaced", Replaced: true}, "replaced"
	}},
	"doubt with an end": {"locks-in-doubt", "ends by itself at 2027-03-30 00:00:00", func(s *scene) { s.Doubt = &adminapi.Doubt{Until: now.Add(day)} }},
	"failing audit log": {"audit-fails", "no space.*a: serving clients", func(s *scene) { s.AuditError = "no space" }},
	"full audit trail": {"audit-stalled", "no space.*a: grants nothing", func(s *scene) {
		s.AuditError = "no space"
		s.block(adminapi.BlockedByAudit, 0)
	}},
	"ordinary handoff": {"", "", func(s *scene) { s.block(adminapi.BlockedByRoleChange, 2*time.Second) }},
	"endless handoff": {"not-serving", "for 1m.*handing off.*a: grants nothing", func(s *scene) {
		s.a.Role = "handing-off"
		s.block(adminapi.BlockedByRoleChange, time.Minute)
	}},
	"block with a known cause": {"disk-stalled", "", func(s *scene) {
		s.Journal.Stalled = true
		s.block(adminapi.BlockedWithoutRole, time.Minute)
	}},
	"no free connection": {"connections-full limit-reached near-limit", "", func(s *scene) {
		s.Connections = 10
		s.LimitsReached = []adminapi.ReachedLimit{{Limit: "max_connections", Last: now, Advice: "Raise it."}}
	}},
	"other option":    {"nodes-differ", "reload them. a:", func(s *scene) { s.b.Differences = "max_lease 1h" }},
	"other rules":     {"nodes-differ", "no failback", func(s *scene) { s.b.Differences = "different access rules" }},
	"a few incidents": {"", "", func(s *scene) { s.Recent = adminapi.Incidents{Failovers: 2, FailedHandoffs: 3, ExpiredWaited: 10} }},
	"many incidents": {"two-holders decisions-lost repeated-failovers handoffs-fail holders-die requests-denied", "", func(s *scene) {
		s.Recent = adminapi.Incidents{Conflicts: 1, LostChanges: 1, Failovers: 3, FailedHandoffs: 4, ExpiredWaited: 11, Denied: 1}
	}},

	"certificates that are not yet due for renewal": {"", "", func(s *scene) {
		s.certificate(adminapi.ExpiryCertificate, 12*time.Hour, 3*time.Hour)
		s.certificate(adminapi.ExpiryCertificate, 90*day, 29*day)
		s.certificate(adminapi.ExpiryCA, 7*day, day)
		s.certificate(adminapi.ExpiryCA, 3650*day, 31*day)
	}},
	"failed renewal": {"certificate-unusable", "lock on b.*wrong key", func(s *scene) {
		s.certificate(adminapi.ExpiryCertificate, 365*day, 300*day)
		s.Expiries[0].FileError = "wrong key"
	}},
	"CA near its end":     {"certificate-expiring", "CA certificate lock on b.*29d left", func(s *scene) { s.certificate(adminapi.ExpiryCA, 3650*day, 29*day) }},
	"expired certificate": {"certificate-expired", "lock on b expired at 2027-03-28.*/cert.pem", func(s *scene) { s.certificate(adminapi.ExpiryCertificate, 90*day, -day) }},
	"expired clients' CA": {"ca-expired", "", func(s *scene) { s.certificate(adminapi.ExpiryCA, 90*day, -day) }},
	"access tokens": {"token-expired token-expiring", "of team-a expired at 2027-03-28 23:00:00 UTC.*of team-b expires at 2027-04-01.*3d left", func(s *scene) {
		s.TokenEnds = []adminapi.TokenExpiry{{Identity: "team-a", Until: now.Add(-time.Hour), Ended: true}, {Identity: "team-b", Until: now.Add(3 * day)}}
	}},

	"job on time":                {"", "job: on time", func(s *scene) { s.job(adminapi.MonitoredKey{LastGrant: &now, Result: "ok"}) }},
	"job that no longer reports": {"", "job: outcome unknown", func(s *scene) { s.job(adminapi.MonitoredKey{LastGrant: &now, LastSuccess: now}) }},
	"job that is killed": {"job-failing", "when its lease expired.*job: failing", func(s *scene) {
		s.job(adminapi.MonitoredKey{LastGrant: &now, Failing: true, Result: "expired"})
	}},
	"job not yet due":    {"", "job: no run yet", func(s *scene) { s.job(adminapi.MonitoredKey{}) }},
	"job that never ran": {"job-overdue", "no run is known since.*job: overdue", func(s *scene) { s.job(adminapi.MonitoredKey{Overdue: true}) }},
	"job that fails": {"job-failing", "exit code 127. no success.*job: failing", func(s *scene) {
		s.job(adminapi.MonitoredKey{LastGrant: &now, Failing: true, ExitCode: 127})
	}},
	"deadlock": {"deadlock", `deadlock for 1h:\nw:1 waits for "a\\x1b", held by te\\nam at h:1`, func(s *scene) {
		wait := adminapi.BlockedWait{Key: adminapi.KeyOf("a\x1b"), Waiter: adminapi.Owner{Address: "w:1"}, Holder: adminapi.Owner{Identity: "te\nam", Address: "h:1"}}
		s.Deadlocks = []adminapi.Deadlock{{Lasted: hour, Waits: []adminapi.BlockedWait{wait}}}
	}},
	"idle pool": {"pool-idle", `3 members free and 26 waiting, for 1h\nwaiter 5c, w:1, in place 1 for 4 of g: in use`, func(s *scene) {
		wait := adminapi.Wait{Place: 1, Wants: &adminapi.Wants{Text: "4 of g"}, BlockedBy: &adminapi.Blocker{Text: "in use"}}
		first := adminapi.Waiter{ID: "5c", Owner: adminapi.Owner{Address: "w:1"}, Wait: wait}
		s.IdlePools = []adminapi.IdlePool{{Key: adminapi.KeyOf("g"), Free: 3, Waiters: 26, Lasted: hour, First: first}}
	}},
	"long wait": {"long-wait", "", func(s *scene) { s.LongestWait = hour }},

	"79 of 100 keys": {"", "", func(s *scene) { s.Holders = 79 }},
	"95 of 100 keys": {"near-limit", `95 of 100 keys in use \(max_keys\)`, func(s *scene) { s.Holders = 95 }},
	"many connections": {"near-limit", "8 of 10.*7 from 192.0.2.1", func(s *scene) {
		s.Connections, s.Crowd = 8, &adminapi.ConnectionSummary{BusiestNetwork: "192.0.2.1", FromNetwork: 7}
	}},
	"rejections": {"limit-reached requests-rejected requests-rejected", "max_keys. 7 rejected.*Raise it.", func(s *scene) {
		s.LimitsReached = []adminapi.ReachedLimit{
			{Limit: "max_keys", Refused: 7, Last: now, Advice: "Raise it."},
			{Limit: "max_lease", Last: now, Advice: "Shorten it."},
			{Limit: "memory", Last: now.Add(-6 * time.Minute), Advice: "Add some."},
		}
	}},
	"clients near limits": {
		"client-near-limit client-near-limit", `team-a. 70 of 70 keys \(fair share; 3 rejected\).*anonymous clients. 1 of 1 waiter \(quota\)\n9 of 10 connections`,
		func(s *scene) {
			s.NearLimits = []adminapi.Usage{
				{Identity: "team-a", Keys: adminapi.Allowance{Used: 70, Limit: 70, Bound: "share", Refused: 3, Near: true}},
				{Waiters: adminapi.Allowance{Used: 1, Limit: 1, Bound: "quota", Near: true}, Connections: adminapi.Allowance{Used: 9, Limit: 10, Near: true}},
			}
		},
	},
	"standby with a smaller limit for a client": {"", "", func(s *scene) {
		s.followB()
		s.NearLimits = make([]adminapi.Usage, 1)
	}},
	"denials": {
		"denial-loop denial-loop", `team-b at 192.0.2.1:5 was denied 'acquire k' 151500 times since 2027-03-28.*\(quota max_keys\).*"sync@web3" at 192.0.2.1:5 was`,
		func(s *scene) {
			s.deny(adminapi.Owner{Identity: "seldom"}, 99, 0)
			s.deny(adminapi.Owner{Identity: "over"}, 1000, time.Hour)
			s.deny(adminapi.Owner{ClientName: "sync@web3"}, 100, 0)
			s.deny(adminapi.Owner{Identity: "team-b"}, 151500, 0)
		},
	},
	"guesser": {"token-guessing", "team-b at h:1", func(s *scene) {
		s.Guesser = &adminapi.Guesser{Owner: adminapi.Owner{Identity: "team-b", Address: "h:1"}}
	}},
}

func TestEachSceneHasExactlyItsProblems(t *testing.T) {
	t.Parallel()
	seen := make(map[string]bool)
	for name, want := range verdicts {
		s := judged(want.change)
		var codes, texts []string
		for _, p := range s.Problems {
			seen[p.Code] = true
			codes = append(codes, p.Code)
			texts = append(texts, p.Summary, p.Detail, p.Advice)
			if !strings.HasSuffix(p.Summary, ".") || !strings.HasSuffix(p.Advice, ".") {
				t.Errorf("%s: got %+v, want a summary and advice in sentences", name, p)
			}
		}
		for _, p := range s.Peers {
			texts = append(texts, p.Address+": "+p.State)
		}
		for _, k := range s.Monitored {
			texts = append(texts, k.Text+": "+k.State)
		}

		text := strings.Join(texts, " ")
		if strings.Join(codes, " ") != want.codes || !regexp.MustCompile("(?s)"+want.text).MatchString(text) {
			t.Errorf("%s: got %q and %q, want %q and %q", name, codes, text, want.codes, want.text)
		}
	}

	for _, kind := range Kinds() {
		if !seen[kind.Code] {
			t.Errorf("no scene has the problem %s", kind.Code)
		}
	}
}

func TestProblemsBeyondFiveOfAKindAreOnlyCounted(t *testing.T) {
	t.Parallel()
	s := judged(func(s *scene) { s.TokenEnds = make([]adminapi.TokenExpiry, 7) })
	if len(s.Problems) != 5 || s.Problems[4].More != 2 {
		t.Errorf("got %+v, want five problems and two more", s.Problems)
	}
}

func TestProblemsOfJobsAreNoFaults(t *testing.T) {
	t.Parallel()
	s := judged(func(s *scene) {
		s.job(adminapi.MonitoredKey{Failing: true, Overdue: true})
		s.Deadlocks = make([]adminapi.Deadlock, 1)
		s.Recent.ExpiredWaited = 13
	})
	if len(s.Problems) != 4 || Faults(&s.Status) != nil {
		t.Errorf("got %d problems and the faults %q, want four and none", len(s.Problems), Faults(&s.Status))
	}
	for _, p := range s.Problems {
		if !p.Job || p.Severity != adminapi.Warning {
			t.Errorf("got %+v, want a job's warning", p)
		}
	}
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile("../../" + path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

//go:generate go test -run TestTableOfProblems -write-tables
func TestTableOfProblems(t *testing.T) {
	t.Parallel()
	quoted := regexp.MustCompile(`\B'(.+?)'\B`)
	markdown := func(text string) string { return quoted.ReplaceAllString(text, "`$1`") }

	rows := [][]string{{"code", "severity", "meaning", "what to do"}}
	for _, kind := range Kinds() {
		rows = append(rows, []string{"`" + kind.Code + "`", string(kind.Severity), markdown(kind.meaning), markdown(kind.advice)})
	}
	doctable.Check(t, "../../docs/operate/troubleshooting.md", "problems", rows)
}

// The general alerts leave out exactly the codes that another alert names in its annotations.
func TestEachFaultHasOneAlert(t *testing.T) {
	t.Parallel()
	rules := readFile(t, "packaging/prometheus-alerts.yml")
	for _, kind := range Kinds() {
		leftOut := regexp.MustCompile(`severity="` + string(kind.Severity) + `",code!~"([^"]*\|)?` + kind.Code + `["|]`).MatchString(rules)
		hasOwn := strings.Contains(rules, "problem: "+kind.Code+"\n")
		if kind.Severity != adminapi.Info && leftOut != hasOwn {
			t.Errorf("%s: left out of the general alert = %t, but has its own = %t", kind.Code, leftOut, hasOwn)
		}
	}
}

func TestAlertsHaveTheSeverityOfTheirProblems(t *testing.T) {
	t.Parallel()
	want := make(map[string]adminapi.Severity)
	for _, kind := range Kinds() {
		want[kind.Code] = kind.Severity
	}
	// The workload decides when these are faults. Operators can adjust an alert, but not a problem.
	want[poolIdle.Code] = adminapi.Warning
	want[longWait.Code] = adminapi.Warning

	rules := readFile(t, "packaging/prometheus-alerts.yml")
	alerts := regexp.MustCompile(`severity: (\w+)\s+annotations:\s+problem: (\S+)`).FindAllStringSubmatch(rules, -1)
	if all := strings.Count(rules, "problem: "); len(alerts) != all {
		t.Fatalf("found the severities of %d alerts, want %d", len(alerts), all)
	}
	for _, alert := range alerts {
		severity, code := adminapi.Severity(alert[1]), alert[2]
		if severity != want[code] {
			t.Errorf("the alert for %s has the severity %s, want %q", code, severity, want[code])
		}
	}
}

func TestPeerAddsOnlyWhatThisNodeCannotSee(t *testing.T) {
	t.Parallel()
	seenByBoth := func(s *scene) {
		s.Held = 95
		s.job(adminapi.MonitoredKey{Overdue: true})
	}
	own := judged(seenByBoth)
	peer := judged(func(s *scene) {
		seenByBoth(s)
		s.Node = "b"
		s.Journal.Error = "no space left"
		s.Connections = 10
	})
	Include(&own.Status, &peer.Status)

	var got []string
	for _, p := range own.Problems {
		got = append(got, p.Code+"@"+p.Node)
	}
	if want := []string{"journal-fails@b", "job-overdue@", "near-limit@", "near-limit@b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestBlockedActiveNodeFailsTheCheckOnEveryNode(t *testing.T) {
	t.Parallel()
	for _, cause := range []string{adminapi.BlockedByAudit, adminapi.BlockedByMerge, "a future cause"} {
		single := judged(func(s *scene) {
			s.Peers = nil
			s.block(cause, time.Minute)
		})
		active := judged(func(s *scene) { s.block(cause, time.Minute) })
		standby := judged(func(s *scene) { s.a.This, s.a.Linked, s.b.This = false, true, true })
		Include(&standby.Status, &active.Status)

		for name, s := range map[string]*scene{"single": single, "active": active, "standby": standby} {
			if Serves(&s.Status) || len(s.Problems) != 1 || s.Problems[0].Severity != adminapi.Critical {
				t.Errorf("%s, %s node: got %+v, want no service and one critical problem", cause, name, s.Problems)
			}
		}
	}
}
