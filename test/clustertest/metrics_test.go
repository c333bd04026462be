package clustertest

import (
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/doctable"
	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/ports"
)

// metrics returns the node's lock and process metrics in Prometheus's text format.
func (n *Node) metrics() string {
	n.tb.Helper()
	body, err := n.AdminRequest(Timeout, http.MethodGet, "/metrics", "")
	if err != nil {
		n.tb.Fatal(err)
	}
	var lines strings.Builder
	for line := range strings.Lines(body) {
		if selector.MatchString(line) {
			lines.WriteString(line)
		}
	}
	return lines.String()
}

// metricName matches the lock metrics and the process metrics.
const metricName = `(?:caddy_lock|\bprocess)_\w+`

var (
	typeLine        = regexp.MustCompile(`(?m)^# TYPE (\S+)`)
	description     = regexp.MustCompile(`(?m)^# HELP (caddy_lock_\w+) (.*)\n# TYPE \w+ (\w+)`)
	selector        = regexp.MustCompile(`(` + metricName + `)(?:\{(.*?)\})?`)
	quoted          = regexp.MustCompile(`"[^"]*"`)
	word            = regexp.MustCompile(`\w+`)
	exactMatcher    = regexp.MustCompile(`\w+="[^"$]*"`)
	histogramSuffix = regexp.MustCompile(`_(bucket|sum|count)$`)
)

// labelsIn returns the names in a list such as `code="denied",job=~"$job"`.
func labelsIn(list string) []string { return word.FindAllString(quoted.ReplaceAllString(list, ""), -1) }

// labelsByMetric maps the name of each metric to the names of its labels.
func labelsByMetric(metrics string) map[string][]string {
	all := make(map[string][]string)
	for _, m := range typeLine.FindAllStringSubmatch(metrics, -1) {
		sample := regexp.MustCompile(`(?m)^` + m[1] + `(?:_sum)?(?:\{(.*)\})? `).FindStringSubmatch(metrics)
		all[m[1]] = labelsIn(sample[1])
	}
	return all
}

// tableOf returns the manual's table of the metrics in a scrape.
func tableOf(metrics string, labels map[string][]string) [][]string {
	rows := [][]string{{"metric", "type", "meaning"}}
	for _, m := range description.FindAllStringSubmatch(metrics, -1) {
		name, help, kind := m[1], m[2], m[3]
		if len(labels[name]) > 0 {
			name += "{" + strings.Join(labels[name], ",") + "}"
		}
		rows = append(rows, []string{"`" + name + "`", kind, help})
	}
	return rows
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// The manual, the alert rules and the dashboard must match the metrics that a node exports.
//
//go:generate go test -run TestProcessMetricsMatchDocs -write-tables
func TestProcessMetricsMatchDocsAndDashboards(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	// An identity has metrics if it has a lock and a quota, a key if it is monitored, and a token if it ends.
	site := "http://" + ports.Free(t) + " {\n\tbind 127.0.0.1\n\tlock gpu\n}\n"
	withDirective := func(_ *Node, base string) string { return base + site }
	cluster := Start(t, Config{Configure: withDirective, Options: `monitor k 1h
	access {
		allow acquire *
		client expiring {
			token_sha256 ` + strings.Repeat("5a", 32) + ` until 2999-01-01
			allow query *
		}
		quota anonymous {
			max_keys 1000
		}
	}`})
	active := cluster.Active()
	acquire := active.Command("lock", "acquire", "k", "--addr", active.Addr, "--lease", "10m")
	if printed, err := acquire.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, printed)
	}
	metrics := active.metrics()
	labels := labelsByMetric(metrics)

	t.Run("documentation", func(t *testing.T) {
		doctable.Check(t, "../../docs/reference/metrics.md", "metrics", tableOf(metrics, labels))
	})
	for _, file := range []string{"prometheus-alerts.yml", "grafana-dashboard.json"} {
		t.Run(file, func(t *testing.T) {
			text := strings.ReplaceAll(readFile(t, "../../packaging/"+file), `\"`, `"`)
			selectors := selector.FindAllStringSubmatch(text, -1)
			if len(selectors) == 0 {
				t.Error("the file names no metric")
			}
			for _, s := range selectors {
				wantSelects(t, s[1], s[2], metrics, labels)
			}
		})
	}
}

// wantSelects checks that the selector name{matchers} matches one of the metrics.
func wantSelects(t *testing.T, name, matchers, metrics string, labels map[string][]string) {
	t.Helper()
	actual, ok := labels[name]
	if !ok {
		actual, ok = labels[histogramSuffix.ReplaceAllString(name, "")]
	}
	if !ok {
		t.Errorf("there is no %s", name)
	}
	for _, label := range labelsIn(matchers) {
		if label != "job" && !slices.Contains(actual, label) { // Prometheus adds job.
			t.Errorf("%s has no label %s", name, label)
		}
	}
	for _, value := range exactMatcher.FindAllString(matchers, -1) {
		if !regexp.MustCompile(`(?m)^` + name + `\{.*` + value).MatchString(metrics) {
			t.Errorf("there is no %s{%s}", name, value)
		}
	}
}
