package chart

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
)

const (
	// patience limits all that a test does with one cluster.
	patience    = 2 * time.Minute
	maxReplicas = 16
)

// cluster runs the pods of a manifest, each on its own host.
type cluster struct {
	objects
	t       *testing.T
	ctx     context.Context
	bridge  *host
	servers []*pod
	// programs is the directory with caddy and caddylock.
	programs string
	// secrets maps "name/key" to a value.
	secrets map[string]string
}

func startCluster(t *testing.T, o objects) *cluster {
	server := os.Getenv("CADDYLOCK_BINARY")
	if _, err := exec.LookPath("ip"); err != nil || server == "" || os.Geteuid() != 0 {
		t.Skip("running pods needs root, the program ip, and CADDYLOCK_BINARY")
	}
	c := &cluster{objects: o, t: t, bridge: newBridge(t), programs: t.TempDir()}
	must(t, os.WriteFile(c.programs+"/caddy", []byte(read(t, server)), 0o755))
	build := exec.Command("go", "build", "-C", "../../..", "-ldflags=-s -w", "-o", c.programs, "./client/cmd/caddylock")
	build.Env, build.Stderr = append(os.Environ(), "CGO_ENABLED=0"), t.Output()
	must(t, build.Run())

	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	c.ctx = ctx
	c.createSecrets()
	c.scale(o)
	return c
}

// createSecrets creates the Secrets that the setups name, with a certificate for the documented
// names.
func (c *cluster) createSecrets() {
	public, private, err := ed25519.GenerateKey(nil)
	must(c.t, err)
	names := &x509.Certificate{
		DNSNames: []string{serviceHost(c.nodes.Name), "*." + serviceHost(c.nodes.Name+"-nodes")},
		NotAfter: time.Now().AddDate(1, 0, 0),
	}
	signed, err := x509.CreateCertificate(rand.Reader, names, names, public, private)
	must(c.t, err)
	key, err := x509.MarshalPKCS8PrivateKey(private)
	must(c.t, err)
	certificate := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}))
	c.secrets = map[string]string{
		"caddylock/secret": rand.Text(),
		"own-secret/old":   rand.Text(),
		"own-secret/new":   rand.Text(),
		"own-tls/ca.crt":   certificate,
		"own-tls/tls.crt":  certificate,
		"own-tls/tls.key":  string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})),
	}
	if c.secret != nil {
		c.secrets[c.secret.Name+"/secret"] = string(c.secret.Data["secret"])
	}
}

func serviceHost(name string) string { return name + "." + namespace + ".svc" }

// hostsFile stands in for DNS. The Service leads to the last pod, so that clients are redirected.
func (c *cluster) hostsFile() string {
	var text strings.Builder
	fmt.Fprintln(&text, "127.0.0.1 localhost")
	fmt.Fprintln(&text, address(int(*c.nodes.Spec.Replicas)-1), c.services[0].Name, serviceHost(c.services[0].Name))
	for i := range maxReplicas {
		fmt.Fprintf(&text, "%s %s-%d.%s\n", address(i), c.nodes.Name, i, serviceHost(c.nodes.Spec.ServiceName))
	}
	return text.String()
}

// scale adds or removes pods, and then updates the volumes of all. It restarts no pod.
func (c *cluster) scale(o objects) {
	c.objects = o
	replicas := int(*o.nodes.Spec.Replicas)
	for i := len(c.servers); i < replicas; i++ {
		c.servers = append(c.servers, c.newPod(c.bridge.attach(i), fmt.Sprint(o.nodes.Name, "-", i), o.nodes.Spec.Template.Spec))
		c.servers[i].start()
	}
	for _, p := range c.servers[replicas:] {
		p.stop()
	}
	c.servers = c.servers[:replicas]
	for _, p := range c.servers {
		for _, m := range p.container().VolumeMounts {
			if m.SubPath == "" {
				p.mount(m)
			}
		}
	}
	c.awaitReady()
}

// awaitReady waits until all probes pass.
func (c *cluster) awaitReady() {
	for _, p := range c.servers {
		for _, probe := range p.probes() {
			c.await(func() error { return p.probe(probe) })
		}
	}
}

func (c *cluster) await(check func() error) {
	c.t.Helper()
	must(c.t, poll.Within(c.ctx, patience, check))
}
