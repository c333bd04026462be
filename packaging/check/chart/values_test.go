package chart

import (
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	"github.com/prometheus/prometheus/promql/parser"
)

func TestChartPassesLint(t *testing.T) {
	t.Parallel()
	for _, values := range []string{defaults, full, minimal} {
		_, err := helm(t, "lint", "--strict", chartDir, values)
		must(t, err)
	}
}

func TestDefaultsSuitProduction(t *testing.T) {
	t.Parallel()
	o := render(t)
	pod := o.nodes.Spec.Template.Spec
	c := pod.Containers[0]
	wantAll(t, map[string]bool{
		"required anti-affinity":       len(pod.Affinity.PodAntiAffinity.RequiredDuringSchedulingIgnoredDuringExecution) == 1,
		"a NetworkPolicy":              o.network != nil,
		"a metrics port":               o.port("metrics") != 0,
		"a volume claim":               len(o.nodes.Spec.VolumeClaimTemplates) == 1,
		"a memory limit":               !c.Resources.Limits.Memory().IsZero(),
		"an immutable secret":          isSetTo(o.secret.Immutable, true),
		"no custom resources":          o.monitor == nil && o.rules == nil,
		"probes with the small client": c.LivenessProbe.Exec.Command[0] == "caddylock" && c.ReadinessProbe.Exec.Command[0] == "caddylock",
	})
}

func TestImageReference(t *testing.T) {
	t.Parallel()
	digest := "sha256:" + strings.Repeat("a", 64)
	for flag, want := range map[string]string{
		"--set=image.digest=" + digest:                    "caddylock@" + digest,
		"--set=image.repository=host:5000/a,image.tag=v1": "host:5000/a:v1",
		"--set-json=image.tag=20270101":                   "caddylock:20270101",
	} {
		if got := render(t, flag).nodes.Spec.Template.Spec.Containers[0].Image; got != want {
			t.Errorf("%s: got %s, want %s", flag, got, want)
		}
	}
}

func TestModesReachTheCaddyfile(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"replication=quorum": "replication quorum", "config.lock=replication sync": "replication sync",
		"journal=fsync": "journal fsync", "journal=off": "journal off", "journal=true": "journal on", "journal=false": "journal off",
	} {
		manifest, err := template(t, "--set="+value)
		must(t, err)
		if !strings.Contains(manifest, "\t"+want+"\n") {
			t.Errorf("%s: the Caddyfile has no line %q", value, want)
		}
	}
}

func TestQuorumPodsCanFindEachOtherBeforeAnyIsReady(t *testing.T) {
	t.Parallel()
	o := render(t, "--set=replication=quorum")
	wantAll(t, map[string]bool{
		"pods that start together":          o.nodes.Spec.PodManagementPolicy == "Parallel",
		"names for pods that are not ready": o.services[1].Name == o.nodes.Spec.ServiceName && o.services[1].Spec.PublishNotReadyAddresses,
	})
}

func TestOwnSecretMakesRenderingRepeatable(t *testing.T) {
	t.Parallel()
	if first, second := render(t, full), render(t, full); !reflect.DeepEqual(first, second) {
		t.Error("the same values gave different objects")
	}
}

func TestPodsRestartOnlyForTheirConfiguration(t *testing.T) {
	t.Parallel()
	before := render(t).nodes.Spec.Template
	for value, want := range map[string]bool{
		"config.lock=max_lease 1h":    true,
		"config.access=allow query *": true,
		"replication=quorum":          true,
		"journal=fsync":               true,
		"replicas=5":                  false,
		"networkPolicy.enabled=false": false,
	} {
		if got := !reflect.DeepEqual(before, render(t, "--set="+value).nodes.Spec.Template); got != want {
			t.Errorf("%s: restarts the pods: got %t, want %t", value, got, want)
		}
	}
}

func TestBadValuesAreExplained(t *testing.T) {
	t.Parallel()
	for value, want := range map[string]string{
		"replicaCount=1":                "replicaCount",
		"tls.enable=true":               "enable",
		"replicas=three":                "integer",
		"replicas=0":                    "1 to 16 servers",
		"replicas=17":                   "1 to 16 servers",
		"replication=raft":              "quorum",
		"journal=always":                "fsync",
		"replication=quorum,replicas=2": "at least 3 servers",
		"config.lock=replication quorum,replicas=1":    "at least 3 servers",
		"replication=quorum,persistence.enabled=false": "Set persistence.enabled=true",
		"replication=quorum,journal=false":             "needs the journal",
		"journal=off,config.lock=journal on":           "Remove it from config.lock",
		"fullnameOverride=a.b":                         "Set fullnameOverride",
		"image.repository=a:1":                         "Move its tag",
		"image.tag=":                                   "Set image.tag or image.digest",
		"image.digest=abc":                             "64 hexadecimal digits",
		"secret.keys={a}":                              "only to your own Secret",
		"tls.enabled=true":                             "TLS needs a certificate",
		"tls.existingSecret=a":                         "Set tls.enabled=true",
		"tls.clientAuth=require_and_verify":            "Set tls.enabled=true",
		"config.failbackDelay=soon":                    "Write a duration",
		"config.lock=peers a:1":                        "Use the value replicas",
		"config.access=access {":                       "holds only the rules",
		"persistence.size=1GB":                         "Write a size",
		"metrics.port=7301":                            "Choose another port",
		"metrics.prometheusRule.enabled=true":          "Set metrics.podMonitor.enabled=true",
		"podLabels.caddylock/transport=a":              "Use another label",
	} {
		wantRejected(t, want, "--set="+value)
	}
	wantRejected(t, "at most 52", "--set=fullnameOverride="+strings.Repeat("a", 53))
	wantRejected(t, "no port to scrape", full, "--set=metrics.enabled=false")
	wantRejected(t, "no such alert", full, "--set=metrics.prometheusRule.disabledAlerts={Typo}")
}

func wantRejected(t *testing.T, want string, flags ...string) {
	t.Helper()
	if _, err := template(t, flags...); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want an error with %q", flags, err, want)
	}
}

func TestDocumentedValuesRender(t *testing.T) {
	t.Parallel()
	examples := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(read(t, "../../../docs/operate/kubernetes.md"), -1)
	if len(examples) == 0 {
		t.Fatal("the page has no examples")
	}
	for _, example := range examples {
		file := filepath.Join(t.TempDir(), "values.yaml")
		must(t, os.WriteFile(file, []byte(example[1]), 0o600))
		render(t, "--values", file)
	}
}

func TestAlertsAreTheSharedRulesForOneJob(t *testing.T) {
	t.Parallel()
	var shared monitoring.PrometheusRuleSpec
	decode(t, read(t, "../../prometheus-alerts.yml"), &shared)
	want := expressions(shared)
	delete(want, "CaddyLockDenies")

	o := render(t, full)
	job := fmt.Sprintf("job=%q", *o.monitor.Spec.PodMetricsEndpoints[0].RelabelConfigs[0].Replacement)
	got := expressions(o.rules.Spec)
	for alert, text := range got {
		expr, err := parser.NewParser(parser.Options{}).ParseExpr(text)
		must(t, err)
		for _, matchers := range parser.ExtractSelectors(expr) {
			if !strings.Contains(fmt.Sprint(matchers), job) {
				t.Errorf("%s: %v lacks %s", alert, matchers, job)
			}
		}
		got[alert] = strings.NewReplacer("{"+job+"}", "", job+",", "").Replace(text)
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("apart from the job, got %q, want %q", got, want)
	}
	for i, group := range shared.Groups {
		if !reflect.DeepEqual(o.rules.Spec.Groups[i].Interval, group.Interval) {
			t.Errorf("the chart changes the interval of the group %s", group.Name)
		}
	}
}

// expressions maps the names of alerts to their expressions.
func expressions(spec monitoring.PrometheusRuleSpec) map[string]string {
	all := make(map[string]string)
	for _, group := range spec.Groups {
		for _, rule := range group.Rules {
			all[rule.Alert] = rule.Expr.String()
		}
	}
	return all
}
