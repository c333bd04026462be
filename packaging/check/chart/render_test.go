package chart

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	monitoring "github.com/prometheus-operator/prometheus-operator/pkg/apis/monitoring/v1"
	apps "k8s.io/api/apps/v1"
	batch "k8s.io/api/batch/v1"
	core "k8s.io/api/core/v1"
	networking "k8s.io/api/networking/v1"
	policy "k8s.io/api/policy/v1"
	"sigs.k8s.io/json"
	"sigs.k8s.io/yaml"
)

const (
	chartDir  = "../../helm/caddylock"
	cronJob   = "../../helm/cronjob.yaml"
	plainFile = "../../kubernetes.yaml"
	namespace = "locks"

	defaults = "--values=" + chartDir + "/values.yaml"
	full     = "--values=testdata/full.yaml"
	minimal  = "--values=testdata/minimal.yaml"
)

// objects holds the contents of a manifest. A kind that it lacks is nil.
type objects struct {
	services []core.Service
	config   *core.ConfigMap
	secret   *core.Secret
	test     *core.Pod
	nodes    *apps.StatefulSet
	job      *batch.CronJob
	budget   *policy.PodDisruptionBudget
	network  *networking.NetworkPolicy
	monitor  *monitoring.PodMonitor
	rules    *monitoring.PrometheusRule
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	must(t, err)
	return string(text)
}

// helm runs Helm without the user's settings and clusters, and returns its standard output.
func helm(t *testing.T, args ...string) (string, error) {
	t.Helper()
	program, _ := exec.LookPath("helm")
	if program = cmp.Or(os.Getenv("HELM"), program); program == "" {
		t.Skip("helm is not installed; see packaging/helm/install-helm.sh")
	}
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Env, cmd.Stderr = []string{"HOME=" + t.TempDir(), "KUBECONFIG=" + os.DevNull}, &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("helm %s: %w\n%s%s", args[0], err, out, &stderr)
	}
	return string(out), nil
}

func template(t *testing.T, flags ...string) (string, error) {
	t.Helper()
	return helm(t, append([]string{"template", "caddylock", chartDir, "--namespace", namespace, "--kube-version=1.27.0"}, flags...)...)
}

func render(t *testing.T, flags ...string) objects {
	t.Helper()
	manifest, err := template(t, flags...)
	must(t, err)
	return parse(t, manifest)
}

func parse(t *testing.T, manifest string) (o objects) {
	t.Helper()
	for document := range strings.SplitSeq(manifest, "\n---\n") {
		var meta struct{ APIVersion, Kind string }
		must(t, yaml.Unmarshal([]byte(document), &meta))
		var service *core.Service
		into, known := map[string]any{
			"v1 Service":                              &service,
			"v1 ConfigMap":                            &o.config,
			"v1 Secret":                               &o.secret,
			"v1 Pod":                                  &o.test,
			"apps/v1 StatefulSet":                     &o.nodes,
			"batch/v1 CronJob":                        &o.job,
			"policy/v1 PodDisruptionBudget":           &o.budget,
			"networking.k8s.io/v1 NetworkPolicy":      &o.network,
			"monitoring.coreos.com/v1 PodMonitor":     &o.monitor,
			"monitoring.coreos.com/v1 PrometheusRule": &o.rules,
		}[meta.APIVersion+" "+meta.Kind]
		if !known {
			t.Fatalf("unexpected kind of object:\n%s", document)
		}
		decode(t, document, into)
		if service != nil {
			o.services = append(o.services, *service)
		}
	}
	return o
}

// decode parses YAML as the API server does. It rejects unknown, repeated and miscapitalized
// fields.
func decode(t *testing.T, document string, into any) {
	t.Helper()
	text, err := yaml.YAMLToJSONStrict([]byte(document))
	must(t, err)
	violations, err := json.UnmarshalStrict(text, into)
	if err := errors.Join(append(violations, err)...); err != nil {
		t.Fatalf("%v in\n%s", err, document)
	}
}

// forEachSetup runs a subtest for kubernetes.yaml, and for the chart with several sets of values.
func forEachSetup(t *testing.T, test func(*testing.T, objects)) {
	t.Run("kubernetes.yaml", func(t *testing.T) { test(t, parse(t, read(t, plainFile))) })
	for name, flag := range map[string]string{
		"defaults": defaults,
		"full":     full,
		"minimal":  minimal,
		"tls":      "--set=replicas=2,fullnameOverride=other,tls.enabled=true,tls.existingSecret=own-tls",
	} {
		t.Run(name, func(t *testing.T) { test(t, render(t, flag)) })
	}
}

// wantAll reports each property that does not hold.
func wantAll(t *testing.T, properties map[string]bool) {
	t.Helper()
	for property, ok := range properties {
		if !ok {
			t.Errorf("want %s", property)
		}
	}
}
