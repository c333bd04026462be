package chart

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestReadinessIsDelayedWhereMinReadySecondsIsIgnored(t *testing.T) {
	t.Parallel()
	for flags, want := range map[string]int32{
		"--kube-version=1.27.0":                                               15,
		"--kube-version=1.33.9-gke.1 --set=minReadySeconds=40":                40,
		"--kube-version=1.33.0 --set=minReadySeconds=0":                       0,
		"--kube-version=1.33.0 --set=probes.readiness.initialDelaySeconds=60": 60,
		"--kube-version=1.34.0-eks.1":                                         0,
	} {
		probe := render(t, strings.Fields(flags)...).nodes.Spec.Template.Spec.Containers[0].ReadinessProbe
		if probe.InitialDelaySeconds != want {
			t.Errorf("%s: got a delay of %d seconds, want %d", flags, probe.InitialDelaySeconds, want)
		}
	}
}

func TestUpgradeIsRejectedWhileALowerPodIsDown(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ version, pods, flag, want string }{
		{"1.36.2", "", defaults, ""},
		{"1.36.2", "+++", defaults, ""},
		{"1.36.2", "-++", defaults, "caddylock-0 is not ready, and this Kubernetes would restart caddylock-1"},
		{"1.27.0", "+?+", defaults, "caddylock-1 is not ready"},
		{"1.36.2", "-++", "--set=upgradeWhileDegraded=true", ""},
		{"1.37.0", "-++", defaults, ""},
		// The update replaces the failed pods first.
		{"1.36.2", "++-", defaults, ""},
		{"1.36.2", "---", defaults, ""},
		// The failed pod is removed.
		{"1.36.2", "+++-+", "--set=replicas=3", ""},
	} {
		_, err := helm(t, "template", "caddylock", chartDir, "--namespace", namespace, "--dry-run=server", "--disable-openapi-validation",
			"--kubeconfig", fakeAPIServer(t, c.version, c.pods), "--kube-version", c.version, c.flag)
		if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("Kubernetes %s, pods %q, %s: got %v, want the error %q", c.version, c.pods, c.flag, err, c.want)
		}
	}
}

// fakeAPIServer serves what the chart looks up, and returns the path of a kubeconfig. pods has a
// character for each pod: + if it is ready, - if it is not, and ? if it does not exist.
func fakeAPIServer(t *testing.T, version, pods string) (kubeconfig string) {
	answers := map[string]string{
		"/version": fmt.Sprintf(`{"gitVersion": "v%s"}`, version),
		"/api":     `{"versions": ["v1"]}`,
	}
	var groups []string
	for groupVersion, kinds := range map[string]string{
		"v1": "Pod Secret Service ConfigMap", "apps/v1": "StatefulSet", "policy/v1": "PodDisruptionBudget", "networking.k8s.io/v1": "NetworkPolicy",
	} {
		path := "/api/v1"
		if group, _, ok := strings.Cut(groupVersion, "/"); ok {
			path = "/apis/" + groupVersion
			groups = append(groups, fmt.Sprintf(`{"name": %q, "versions": [{"groupVersion": %q, "version": "v1"}]}`, group, groupVersion))
		}
		var resources []string
		for kind := range strings.FieldsSeq(kinds) {
			resources = append(resources, fmt.Sprintf(`{"name": "%ss", "kind": %q, "namespaced": true}`, strings.ToLower(kind), kind))
		}
		answers[path] = fmt.Sprintf(`{"groupVersion": %q, "resources": [%s]}`, groupVersion, strings.Join(resources, ","))
	}
	answers["/apis"] = fmt.Sprintf(`{"groups": [%s]}`, strings.Join(groups, ","))
	if pods != "" {
		answers["/apis/apps/v1/namespaces/"+namespace+"/statefulsets/caddylock"] = fmt.Sprintf(`{"apiVersion": "apps/v1", "kind": "StatefulSet",
			"metadata": {"labels": {"app.kubernetes.io/managed-by": "Helm"},
				"annotations": {"meta.helm.sh/release-name": "caddylock", "meta.helm.sh/release-namespace": %q}},
			"spec": {"replicas": %d}}`, namespace, len(pods))
	}
	for i, state := range pods {
		if ready, exists := map[rune]string{'+': "True", '-': "False"}[state]; exists {
			answers[fmt.Sprintf("/api/v1/namespaces/%s/pods/caddylock-%d", namespace, i)] = fmt.Sprintf(`{"apiVersion": "v1", "kind": "Pod",
				"status": {"conditions": [{"type": "Ready", "status": %q}, {"type": "PodScheduled", "status": "True"}]}}`, ready)
		}
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if answer, ok := answers[r.URL.Path]; ok {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, answer)
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	kubeconfig = filepath.Join(t.TempDir(), "config")
	must(t, os.WriteFile(kubeconfig, fmt.Appendf(nil, `{"current-context": "test",
		"contexts": [{"name": "test", "context": {"cluster": "test"}}], "clusters": [{"name": "test", "cluster": {"server": %q}}]}`, server.URL), 0o600))
	return kubeconfig
}
