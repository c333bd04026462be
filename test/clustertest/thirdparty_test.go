package clustertest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/caddylock/caddylock/test/caddytest"
	"github.com/caddylock/caddylock/test/executable"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// needPrograms skips a test with other projects' programs, unless it was asked for and has them.
func needPrograms(t *testing.T, programs ...string) {
	t.Helper()
	if os.Getenv("CADDYLOCK_THIRD_PARTY") != "1" {
		t.Skip("CADDYLOCK_THIRD_PARTY is not 1; run .ci/release third-party")
	}
	for _, program := range programs {
		if _, err := exec.LookPath(program); err != nil {
			t.Skip(err)
		}
	}
}

// startProgram runs cmd in dir, at most until the test ends.
func startProgram(t *testing.T, dir string, cmd *exec.Cmd) *caddytest.Process {
	t.Helper()
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "no_proxy=*")
	p, err := caddytest.Start(cmd, dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-p.Exited()
		if t.Failed() {
			log, _ := p.ReadLog()
			t.Logf("the output of %s:\n%s", cmd.Path, log)
		}
	})
	return p
}

func awaitSuccess(t *testing.T, p *caddytest.Process) {
	t.Helper()
	<-p.Exited()
	if !p.Cmd.ProcessState.Success() {
		t.Fatalf("%s ended with %s", p.Cmd.Path, p.Cmd.ProcessState)
	}
}

// balancer is a load balancer with a file in docs/examples.
type balancer struct {
	program, example string
	// frame is a format that makes a whole configuration of the example.
	frame string
	// args run the program in the foreground, with the file "config".
	args []string
}

const nginxFrame = `daemon off; master_process off; pid pid; events {}
http {
access_log off; client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
%s
}`

var balancers = []balancer{
	{"nginx", "lock-api.nginx.conf", nginxFrame, []string{"-p", ".", "-e", "stderr", "-c", "config"}},
	{"haproxy", "lock-api.haproxy.cfg", "%s", []string{"-db", "-f", "config"}},
}

// start runs the example before the cluster, with the given timeout for answers. The result stands
// for the balancer in the cluster's requests.
func (b balancer) start(t *testing.T, c apiCluster, timeout string) *Node {
	front := &Node{Addr: ports.Free(t)}
	c.sites[front] = front.Addr
	changes := []string{"127.0.0.1:8000", front.Addr, " 1h", " " + timeout}
	for i, n := range c.Nodes {
		changes = append(changes, fmt.Sprintf("lock%d:8080", i+1), c.sites[n])
	}
	example := strings.NewReplacer(changes...).Replace(readFile(t, "../../docs/examples/"+b.example))

	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "config"), fmt.Appendf(nil, b.frame, example), 0o600); err != nil {
		t.Fatal(err)
	}
	startProgram(t, dir, exec.Command(b.program, b.args...))
	poll.Until(t, b.program+" answers", func() bool {
		status, _ := c.send(t.Context(), front, http.MethodGet, "", "")
		return status == http.StatusOK
	})
	return front
}

func TestThirdPartyBalancersServeTheAPI(t *testing.T) {
	for _, b := range balancers {
		t.Run(b.program, func(t *testing.T) {
			needPrograms(t, b.program)
			c := startAPICluster(t, "sync")
			front := b.start(t, c, "1h")
			token := c.expect(front, http.MethodPost, "lease=15m", "", http.StatusOK)
			renew := "lease=15m&token=" + token

			t.Log("A key arrives unchanged.")
			raw := nodetest.Dial(t, front.Addr)
			raw.Send("GET /a//b/../c%2Fd HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: close\r\n\r")
			if answer := strings.Join(raw.ReadToEnd(), "\n"); !strings.Contains(answer, `"a//b/../c/d"`) {
				t.Errorf("got %s, want the key as it was sent", answer)
			}

			t.Log("A caller that hangs up leaves the queue.")
			var requests sync.WaitGroup
			ctx, hangUp := context.WithCancel(t.Context())
			requests.Go(func() { c.send(ctx, front, http.MethodPost, "lease=15m&wait=20m", "") })
			awaitKey(t, c.Active, "k", 1, 1)
			hangUp()
			awaitKey(t, c.Active, "k", 1, 0)

			t.Log("Waits that outlast the balancer's timeout mark no node as dead.")
			impatient := b.start(t, c, "2s")
			for range c.Nodes {
				requests.Go(func() { c.expect(impatient, http.MethodPost, "wait=20m", "", http.StatusGatewayTimeout) })
			}
			requests.Wait()
			c.expect(impatient, http.MethodPatch, renew, "", http.StatusOK)
			awaitKey(t, c.Active, "k", 1, 0)

			t.Log("A killed node fails no later request.")
			c.Active().Kill()
			for range 2 * len(c.Nodes) {
				c.expect(front, http.MethodPatch, renew, "", http.StatusOK)
			}
			c.expect(front, http.MethodDelete, "token="+token, "", http.StatusNoContent)
		})
	}
}

func TestThirdPartyCurlScriptSurvivesAKilledNode(t *testing.T) {
	needPrograms(t, "bash", "curl", "jq", "openssl", "timeout")
	n := newSite(t, "lock_api")
	node := func() *Node { return n }
	n.Start()
	n.awaitStarted()
	c := apiCluster{&Cluster{tb: t}, map[*Node]string{n: n.Addr}}
	token := c.expect(n, http.MethodPost, "lease=15m", "", http.StatusOK)

	step := regexp.MustCompile("(?s)```bash\n(.*?)```").FindStringSubmatch(readFile(t, "../../docs/use/http-api.md"))[1]
	step = regexp.MustCompile(`https://\S+`).ReplaceAllString(step, "http://"+n.Addr+"/k")
	if err := executable.Write(n.Path("deploy.sh"), "#!/bin/sh\necho \"$1\" >token\n"); err != nil {
		t.Fatal(err)
	}
	job := startProgram(t, n.Dir, exec.Command("bash", "-e", "-c", step))
	awaitKey(t, node, "k", 1, 1)

	n.Kill()
	n.Start()
	n.awaitStarted()
	c.expect(n, http.MethodDelete, "token="+token, "", http.StatusNoContent)
	awaitSuccess(t, job)
	if got := strings.TrimSpace(readFile(t, n.Path("token"))); nodetest.ParseToken(t, got) <= nodetest.ParseToken(t, token) {
		t.Errorf("the job had the token %s, want more than %s", got, token)
	}
	awaitKey(t, node, "k", 0, 0)
}

func TestThirdPartyGeneratedClientTakesLocks(t *testing.T) {
	needPrograms(t, "openapi-python-client")
	n := newSite(t, "handle_path /locks/* {\nlock_api\n}")
	n.Start()
	n.awaitStarted()

	url := "http://" + n.Addr + "/locks/"
	generate := exec.Command("openapi-python-client", "generate", "--fail-on-warning", "--meta", "none", "--url", url)
	awaitSuccess(t, startProgram(t, n.Dir, generate))
	awaitSuccess(t, startProgram(t, n.Dir, exec.Command("python3", "-c", readFile(t, "testdata/generated_client.py"), url)))
}
