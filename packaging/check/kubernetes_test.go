package check

import (
	"maps"
	"slices"
	"strings"
	"testing"

	apps "k8s.io/api/apps/v1"
	core "k8s.io/api/core/v1"
	policy "k8s.io/api/policy/v1"
	"sigs.k8s.io/yaml"
)

// objects holds the contents of kubernetes.yaml.
type objects struct {
	services []core.Service
	config   core.ConfigMap
	budget   policy.PodDisruptionBudget
	nodes    apps.StatefulSet
}

// readObjects parses the file as Kubernetes does, but rejects unknown fields.
func readObjects(t *testing.T) (o objects) {
	t.Helper()
	for document := range strings.SplitSeq(read(t, "../kubernetes.yaml"), "\n---\n") {
		var meta struct{ APIVersion, Kind string }
		if err := yaml.Unmarshal([]byte(document), &meta); err != nil {
			t.Fatal(err)
		}
		var into any
		switch meta.APIVersion + " " + meta.Kind {
		case "v1 Service":
			o.services = append(o.services, core.Service{})
			into = &o.services[len(o.services)-1]
		case "v1 ConfigMap":
			into = &o.config
		case "policy/v1 PodDisruptionBudget":
			into = &o.budget
		case "apps/v1 StatefulSet":
			into = &o.nodes
		default:
			t.Fatalf("unexpected kind %s in API version %s", meta.Kind, meta.APIVersion)
		}
		if err := yaml.UnmarshalStrict([]byte(document), into); err != nil {
			t.Errorf("%s: %v", meta.Kind, err)
		}
	}
	return o
}

func TestKubernetesObjectsAreConsistent(t *testing.T) {
	t.Parallel()
	o := readObjects(t)
	set, pod := &o.nodes.Spec, &o.nodes.Spec.Template
	selectors := []map[string]string{set.Selector.MatchLabels, o.budget.Spec.Selector.MatchLabels}
	headless := false
	for _, s := range o.services {
		selectors = append(selectors, s.Spec.Selector)
		headless = headless || s.Name == set.ServiceName && s.Spec.ClusterIP == core.ClusterIPNone && s.Spec.PublishNotReadyAddresses
		if port := s.Spec.Ports[0].TargetPort.StrVal; port != pod.Spec.Containers[0].Ports[0].Name {
			t.Errorf("service %s targets the unknown port %q", s.Name, port)
		}
	}
	for _, selector := range selectors {
		if !maps.Equal(selector, pod.Labels) {
			t.Errorf("got the selector %v, want the pod labels %v", selector, pod.Labels)
		}
	}
	if !headless {
		t.Errorf("no headless service %s publishes the nodes' names", set.ServiceName)
	}
	if nodes := strings.Count(o.config.Data["Caddyfile"], " "+o.nodes.Name+"-"); nodes != int(*set.Replicas) {
		t.Errorf("the Caddyfile lists %d peers, want %d", nodes, *set.Replicas)
	}
	wantVolumes(t, o)
}

// The pod meets the Pod Security Standard "restricted" and has no service account token.
func TestPodHasLeastPrivilege(t *testing.T) {
	t.Parallel()
	o := readObjects(t)
	pod := &o.nodes.Spec.Template.Spec
	container := pod.Containers[0].SecurityContext
	for property, ok := range map[string]bool{
		"no service account token":     isSetTo(pod.AutomountServiceAccountToken, false),
		"a non-root user":              isSetTo(pod.SecurityContext.RunAsNonRoot, true) && *pod.SecurityContext.RunAsUser != 0,
		"the default seccomp profile":  pod.SecurityContext.SeccompProfile.Type == core.SeccompProfileTypeRuntimeDefault,
		"no privilege escalation":      isSetTo(container.AllowPrivilegeEscalation, false) && !isSetTo(container.Privileged, true),
		"no capabilities":              slices.Equal(container.Capabilities.Drop, []core.Capability{"ALL"}) && len(container.Capabilities.Add) == 0,
		"a read-only root file system": isSetTo(container.ReadOnlyRootFilesystem, true),
		"no host namespaces":           !pod.HostNetwork && !pod.HostPID && !pod.HostIPC,
		"no secret in its ConfigMap":   !strings.Contains(o.config.Data["Caddyfile"], "secret ") || strings.Contains(o.config.Data["Caddyfile"], "secret {env."),
		"exactly one container":        len(pod.Containers)+len(pod.InitContainers) == 1,
	} {
		if !ok {
			t.Errorf("want the pod to have %s", property)
		}
	}
}

func isSetTo(option *bool, value bool) bool { return option != nil && *option == value }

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
