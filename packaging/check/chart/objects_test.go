package chart

import (
	"slices"
	"strings"
	"testing"

	core "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	security "k8s.io/pod-security-admission/api"
	"k8s.io/pod-security-admission/policy"
)

func selects(selector, podLabels map[string]string) bool {
	return len(selector) > 0 && labels.SelectorFromSet(selector).Matches(labels.Set(podLabels))
}

// port returns the number of a named port of the servers, or 0.
func (o objects) port(name string) int32 {
	for _, p := range o.nodes.Spec.Template.Spec.Containers[0].Ports {
		if p.Name == name {
			return p.ContainerPort
		}
	}
	return 0
}

// serverSelectors returns the selectors that must match the servers and no other pod.
func (o objects) serverSelectors() []map[string]string {
	all := []map[string]string{o.nodes.Spec.Selector.MatchLabels}
	for _, s := range o.services {
		all = append(all, s.Spec.Selector)
	}
	apart := o.nodes.Spec.Template.Spec.Affinity.PodAntiAffinity
	for _, term := range apart.RequiredDuringSchedulingIgnoredDuringExecution {
		all = append(all, term.LabelSelector.MatchLabels)
	}
	for _, term := range apart.PreferredDuringSchedulingIgnoredDuringExecution {
		all = append(all, term.PodAffinityTerm.LabelSelector.MatchLabels)
	}
	for _, constraint := range o.nodes.Spec.Template.Spec.TopologySpreadConstraints {
		all = append(all, constraint.LabelSelector.MatchLabels)
	}
	if o.budget != nil {
		all = append(all, o.budget.Spec.Selector.MatchLabels)
	}
	if o.monitor != nil {
		all = append(all, o.monitor.Spec.Selector.MatchLabels)
	}
	if o.network != nil {
		all = append(all, o.network.Spec.PodSelector.MatchLabels, o.network.Spec.Egress[0].To[0].PodSelector.MatchLabels)
	}
	return all
}

func TestKubernetesObjectsAreConsistent(t *testing.T) {
	t.Parallel()
	forEachSetup(t, func(t *testing.T, o objects) {
		set := &o.nodes.Spec
		for _, selector := range o.serverSelectors() {
			if !selects(selector, set.Template.Labels) || o.test != nil && selects(selector, o.test.Labels) {
				t.Errorf("%v does not select exactly the servers", selector)
			}
		}
		peers := strings.Count(o.config.Data["Caddyfile"]+o.config.Data["peers"], " "+o.nodes.Name+"-")
		wantAll(t, map[string]bool{
			"one peer for each replica":                     peers == int(*set.Replicas),
			"a disruption budget only for several replicas": (o.budget != nil) == (peers > 1),
			"a headless service that publishes the nodes' names": slices.ContainsFunc(o.services, func(s core.Service) bool {
				return s.Name == set.ServiceName && s.Spec.ClusterIP == core.ClusterIPNone && s.Spec.PublishNotReadyAddresses
			}),
		})
		for _, s := range o.services {
			if p := s.Spec.Ports[0]; p.Port != o.port(p.TargetPort.StrVal) {
				t.Errorf("service %s targets the wrong port %q", s.Name, p.TargetPort.StrVal)
			}
		}
		wantVolumes(t, o)
	})
}

// wantVolumes checks that every mount has a volume.
func wantVolumes(t *testing.T, o objects) {
	t.Helper()
	var volumes []string
	for _, v := range o.nodes.Spec.Template.Spec.Volumes {
		volumes = append(volumes, v.Name)
		if v.ConfigMap != nil && v.ConfigMap.Name != o.config.Name {
			t.Errorf("there is no config map %s", v.ConfigMap.Name)
		}
	}
	for _, v := range o.nodes.Spec.VolumeClaimTemplates {
		volumes = append(volumes, v.Name)
	}
	for _, m := range o.nodes.Spec.Template.Spec.Containers[0].VolumeMounts {
		if !slices.Contains(volumes, m.Name) {
			t.Errorf("there is no volume %s", m.Name)
		}
	}
}

func TestPodHasLeastPrivilege(t *testing.T) {
	t.Parallel()
	wantRestricted(t, parse(t, read(t, cronJob)).job.Spec.JobTemplate.Spec.Template)
	forEachSetup(t, func(t *testing.T, o objects) {
		wantRestricted(t, o.nodes.Spec.Template)
		if o.test != nil {
			wantRestricted(t, core.PodTemplateSpec{ObjectMeta: o.test.ObjectMeta, Spec: o.test.Spec})
		}
		if !strings.Contains(o.config.Data["Caddyfile"], "\tsecret {") {
			t.Error("the secret in the ConfigMap is not a placeholder")
		}
	})
}

// wantRestricted applies Kubernetes's own admission checks, and two stricter ones.
func wantRestricted(t *testing.T, pod core.PodTemplateSpec) {
	t.Helper()
	evaluator, err := policy.NewEvaluator(policy.DefaultChecks(), nil)
	must(t, err)
	level := security.LevelVersion{Level: security.LevelRestricted, Version: security.LatestVersion()}
	if result := policy.AggregateCheckResults(evaluator.EvaluatePod(level, &pod.ObjectMeta, &pod.Spec)); !result.Allowed {
		t.Error(result.ForbiddenDetail())
	}
	wantAll(t, map[string]bool{
		"no service account token":     isSetTo(pod.Spec.AutomountServiceAccountToken, false),
		"a read-only root file system": isSetTo(pod.Spec.Containers[0].SecurityContext.ReadOnlyRootFilesystem, true),
	})
}

func isSetTo(option *bool, value bool) bool { return option != nil && *option == value }

func TestNetworkPolicyOpensThePodsPorts(t *testing.T) {
	t.Parallel()
	o := render(t, full)
	rules := o.network.Spec
	wantAll(t, map[string]bool{
		"ingress to the lock port":         rules.Ingress[0].Ports[0].Port.IntVal == o.port("lock"),
		"ingress to the PodMonitor's port": rules.Ingress[1].Ports[0].Port.IntVal == o.port(*o.monitor.Spec.PodMetricsEndpoints[0].Port),
		"egress to the peers":              rules.Egress[0].Ports[0].Port.IntVal == o.port("lock"),
		"egress to DNS":                    rules.Egress[1].Ports[0].Port.IntVal == 53,
		"the clients and the extra rules":  len(rules.Ingress[0].From) == 2 && len(rules.Ingress) == 3 && len(rules.Egress) == 3,
	})
}

// Kubernetes reads an empty list of sources as all sources.
func TestEmptyListsAdmitOnlyTheRelease(t *testing.T) {
	t.Parallel()
	o := render(t, `--set-json=networkPolicy={"clients":[],"scrapers":[]}`)
	ingress := o.network.Spec.Ingress
	if len(ingress) != 1 || len(ingress[0].From) != 1 {
		t.Fatalf("got the rules %v, want one with one source", ingress)
	}
	if from := ingress[0].From[0].PodSelector.MatchLabels; !selects(from, o.nodes.Spec.Template.Labels) || !selects(from, o.test.Labels) {
		t.Errorf("%v shuts out the peers or the test pod", from)
	}
}
