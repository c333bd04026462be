package compat

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// accessToken authenticates the identity "known".
const accessToken = "compat-compat-compat-compat"

// options configures the cluster under test. The waiters of seedLocks send no pings, and must outlast
// a slow run.
var options = fmt.Sprintf(`client_timeout 10m
access {
	allow acquire *
	allow query *
	client known {
		token_sha256 %x
		allow acquire *
		allow query *
	}
}`, sha256.Sum256([]byte(accessToken)))

// prober exercises every interface of a two-node cluster and records the features that it finds.
type prober struct {
	t       *testing.T
	found   features
	active  *clustertest.Node
	standby *clustertest.Node
	// site is the address of the first node's status page.
	site string
}

// probe starts a cluster and exercises everything except the event stream.
func probe(t *testing.T) *prober {
	p := &prober{t: t, found: make(features), site: ports.Free(t)}
	cluster := clustertest.Start(t, clustertest.Config{Size: 2, Options: strings.Replace(options, "access {", siteOperator, 1), Configure: p.addSite})
	p.active = cluster.Active()
	p.standby = cluster.Others(p.active)[0]
	p.found.addHelp(func(args ...string) string {
		out, _ := p.active.Command(args...).CombinedOutput()
		return string(out)
	}, "lock")
	p.modules()
	p.protocol()
	seedLocks(t, p.active)
	seedSharedLocks(t, p.active)
	// The commands end some of those waits, and the history keeps only a wait that has lasted for long_wait.
	time.Sleep(time.Second)
	p.commands()
	p.exitCodes()
	p.routes()
	return p
}

// addSite adds the status page to the configuration of the first node.
func (p *prober) addSite(n *clustertest.Node, base string) string {
	if p.active != nil {
		return base
	}
	p.active = n
	return base + fmt.Sprintf(statusSite, p.site)
}

// statusSite has a login, whose password is in siteLogin.
const (
	statusSite = `
http://%s {
	basic_auth {
		ops $2a$04$qRxOalY0rxG6QjB8KZztK.VYjOe9mzdOd3Ybi6Yuki4mxu/WqxPcu
	}
	lock_status {
		force_release
		handoff
	}
}
`
	siteLogin = "ops:night@"
	// siteOperator begins access rules that give this login all rights.
	siteOperator = "access {\noperator ops {\nuser ops\nallow force_release *\nallow handoff\n}"
)

func (p *prober) modules() {
	out, err := p.active.Command("list-modules").Output()
	if err != nil {
		p.t.Fatal(err)
	}
	for _, module := range regexp.MustCompile(`(?m)^(\S+\.)?lock(_\w+)?$`).FindAllString(string(out), -1) {
		p.found.add("module %s", module)
	}
}

func (p *prober) dial() *nodetest.Caller { return nodetest.Dial(p.t, p.active.Addr) }

// varying matches tokens and durations, which differ between runs.
var varying = regexp.MustCompile(`\b[0-9]{10,}\b|\b[0-9]+\.[0-9]+\b`)

// protocol sends every operation and provokes most error codes.
func (p *prober) protocol() {
	for _, conversation := range [][]string{
		{
			"P", "A 30 0 free", "K TOKEN 30 free", "Q free", "A 30 try free", "A#3 30 0.01 free", "R 1 free", "R TOKEN free", "R TOKEN free",
			"Q free", "A 0 0 k", "A 30 -1 k", "A 30 0 ", "C 1 k", "X 1",
		},
		{"H compat.......... 1", "A#7 30 0 free", "C 7 free", "A#8 30 0 free", "R#9 TOKEN free", "Q#10 free", "P#11"},
		{"H compat.......... 1", "A 30 0 free", "H compat.......... 3", "X 2", "K 1 30 free", "R 1 free"},
		{"H compat.......... 4 " + accessToken},
		{"H compat.......... 5 not-known-not-known-not-known"},
		{"A 30/2 0 two", "A 30/* try two", "A 30/* try two", "A 30 try two", "A 30/0 0 two", "A 30/x 0 two", "K 0 who nobody"},
		{"K 0 ready -", "K 0 who/2 nobody", "A 30 0 final", "K+final TOKEN 0.001 final"},
	} {
		p.converse(conversation...)
	}
	named := p.dial()
	named.Call("H who.host.aaaaaaaaaaaaaaaaaaaaaa 1")
	named.Call("A#1 600 0 named")
	if reply := strings.Fields(named.Call("K#2 0 who named")); len(reply) == 6 {
		reply[1], reply[3] = "…", "…"
		p.found.add("protocol K#2 0 who named | %s", strings.Join(reply, " "))
	}
	if reply := p.dial().Call("nonsense"); strings.HasPrefix(reply, "E malformed ") {
		p.found.add("protocol nonsense | E malformed")
	}
}

// converse sends requests on one connection, and records their replies. TOKEN stands for the latest token.
func (p *prober) converse(requests ...string) {
	c, token := p.dial(), ""
	for _, request := range requests {
		reply := c.Call(strings.Replace(request, "TOKEN", token, 1))
		if fields := strings.Fields(reply); strings.HasPrefix(reply, "A") {
			token = fields[1]
		}
		reply = varying.ReplaceAllString(reply, "…")
		p.found.add("protocol %s | %s", strings.ReplaceAll(request, "\n", ", "), strings.Replace(reply, "Q … 30 ", "Q … … ", 1))
	}
}

// commands records the JSON output of the commands, and the environment that run sets.
func (p *prober) commands() {
	for _, args := range []string{
		"acquire free --try --lease 1ms", "acquire one --and other --limit 2", "query held", "query pool/a",
		"bench --workload 1x1 --duration 10ms", "status", "ls", "show held", "show pool/a", "denials", "may known acquire held",
	} {
		p.command(args)
	}
	out, err := p.lock("run free --and spare --wait 1m -- env").Output()
	if err != nil {
		p.t.Fatal(err)
	}
	for _, variable := range regexp.MustCompile(`(?m)^LOCK_(KEY|TOKEN)(_2)?=`).FindAllString(string(out), -1) {
		p.found.add("caddy lock run gives its command %s", variable)
	}
}

// command records the JSON output of one command.
func (p *prober) command(args string) {
	name, _, _ := strings.Cut(args, " ")
	cmd := p.lock(args + " --json")
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		p.t.Fatalf("%v: %v\n%s", cmd.Args, err, &stderr)
	}
	for line := range strings.Lines(string(out)) {
		p.found.addJSON(p.t, "caddy lock "+name+" --json:", line)
	}
}

// lock returns a "caddy lock" command that talks to the active node.
func (p *prober) lock(args string) *exec.Cmd {
	fields := append([]string{"lock"}, strings.Fields(args)...)
	if slices.Contains([]string{"status", "ls", "show", "force-release", "denials", "may", "history", "pools"}, fields[1]) {
		fields = append(fields, "--address", p.active.Admin())
	}
	cmd := p.active.Command(fields...)
	cmd.Env = append(cmd.Env, "LOCK_ADDR="+p.active.Addr)
	return cmd
}

func (p *prober) exitCodes() {
	plain := p.t.TempDir() + "/plain"
	if err := os.WriteFile(plain, nil, 0o600); err != nil {
		p.t.Fatal(err)
	}
	for _, args := range []string{
		"query", "run held --try -- true", "run held --wait 1ms -- true", "acquire held --try", "acquire free --lease 9999h",
		"release free 1", "keep free 1", "release held 1", "run free -- /does/not/exist", "run free -- " + plain, "run free -- false",
		"ping", "ping --ready", "query free --unavailable-after 1ms --addr unix//does/not/exist",
		"run held --try --conflict-exit-code 9 -- true", "run pool/a --limit 2 --try -- true", "run pool/b --shared --try -- true",
		"run free --at-most 1ms -- sleep 60", "may known acquire held", "may known release held --holder other",
	} {
		p.found.add("caddy lock %s: exit code %d", strings.Replace(args, plain, "FILE", 1), p.exitCode(p.lock(args)))
	}
	// An invalid value changes the exit code, which shows that the variable is read.
	for _, variable := range []string{
		"LOCK_ADDR=:::", "LOCK_ACCESS_TOKEN=short", "LOCK_TLS=perhaps", "LOCK_TLS_CA=/does/not/exist",
		"LOCK_TLS_CERT=/does/not/exist", "LOCK_TLS_KEY=/does/not/exist", "LOCK_TLS_SERVER_NAME=elsewhere",
		"LOCK_TLS_CA_DATA=!",
	} {
		cmd := p.lock("query free --unavailable-after 1ms")
		cmd.Env = append(cmd.Env, variable)
		p.found.add("%s caddy lock query free: exit code %d", variable, p.exitCode(cmd))
	}
}

func (p *prober) exitCode(cmd *exec.Cmd) int {
	err := cmd.Run()
	if _, ok := errors.AsType[*exec.ExitError](err); err != nil && !ok {
		p.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode()
}

// routes records the responses of the admin API and the status page. It ends with a handoff.
func (p *prober) routes() {
	p.readOnlyRoutes()
	p.page()
	p.request(p.active, http.MethodDelete, "/lock/keys/held?token=", p.dial().Holder("held"))
	p.request(p.active, http.MethodDelete, "/lock/keys/pool%2Fb?through=", p.dial().Holder("pool/b"))
	p.request(p.active, http.MethodPost, "/lock/handoff?for=1m&to=", p.standby.Addr)
	p.active, p.standby = p.standby, p.active
	p.request(p.standby, http.MethodPost, "/lock/drain?for=10m", "")
}

// readOnlyRoutes records the GET routes and the metrics. Some fields appear only after a while.
func (p *prober) readOnlyRoutes() {
	for _, n := range []*clustertest.Node{p.active, p.standby} {
		for _, route := range []string{
			"/lock/status", "/lock/keys", "/lock/keys?prefix=he&limit=1&held=true&waiting=true", "/lock/keys?limit=1",
			"/lock/keys/held", "/lock/keys/?key=held", "/lock/contended", "/lock/contended?limit=1",
			"/lock/keys/?key=pool/a&limit=1", "/lock/browse", "/lock/browse?delimiter=/&prefix=&limit=4", "/lock/browse?limit=1",
			"/lock/status?cluster=true", "/lock/keys?local=true", "/lock/browse?delimiter=/",
			"/lock/usages", "/lock/denials", "/lock/denials?limit=1", "/lock/may?identity=known&op=release&key=held&holder=known",
		} {
			p.request(n, http.MethodGet, route, "")
		}
		p.metrics(n)
	}
}

func (p *prober) metrics(n *clustertest.Node) {
	metrics, err := n.AdminRequest(clustertest.Timeout, http.MethodGet, "/metrics", "")
	if err != nil {
		p.t.Fatal(err)
	}
	p.found.addMetrics(metrics)
}

// quorum records the status and the metrics of a quorum, through the loss of its majority and a
// recovery.
func (p *prober) quorum() {
	cluster := clustertest.Start(p.t, clustertest.Config{Options: "replication quorum"})
	last := cluster.Active()
	look := func(after string) {
		awaitInStatus(p.t, last, after)
		p.request(last, http.MethodGet, "/lock/status", "")
		p.metrics(last)
	}
	look(`"majority":true`)
	for _, n := range cluster.Others(last) {
		n.Kill()
	}
	look(`"majority":false`)
	look(`"blocked":{`)
	p.request(last, http.MethodPost, "/lock/recover?dry_run=true", "")
	p.request(last, http.MethodPost, "/lock/recover", "")
	look(`"majority":true`)
}

// page records the responses of the status page.
func (p *prober) page() {
	for _, route := range []string{"/", "/status", "/keys", "/keys/held", "/contended", "/browse", "/usages", "/denials", "/links", "/history", "/pools"} {
		got := fetch(p.t, http.MethodGet, siteLogin+p.site+route, "")
		got.want(p.t, http.StatusOK, "")
		if route != "/" {
			p.found.addJSON(p.t, "status page GET "+route, got.body)
		}
	}
	for _, route := range []string{"/recover?dry_run=true", "/handoff?to=unknown:1"} {
		p.found.addAnswer("status page POST "+route, fetch(p.t, http.MethodPost, siteLogin+p.site+route, ""))
	}

	remote := p.active.Command("lock", "ls")
	password := filepath.Join(p.t.TempDir(), "password")
	if err := os.WriteFile(password, []byte("night"), 0o600); err != nil {
		p.t.Fatal(err)
	}
	remote.Env = append(remote.Env, "LOCK_STATUS_URL=http://"+p.site, "LOCK_STATUS_USER=ops", "LOCK_STATUS_PASSWORD_FILE="+password)
	p.found.add("LOCK_STATUS_URL caddy lock ls: exit code %d", p.exitCode(remote))
}

// request records the fields of the response to route+value. It leaves value out of the record,
// because value differs between runs.
func (p *prober) request(n *clustertest.Node, method, route, value string) {
	answer, err := n.AdminRequest(clustertest.Timeout, method, route+value, "")
	if err != nil {
		p.t.Fatal(err)
	}
	p.found.addJSON(p.t, method+" "+route, answer)
}

// events records the fields of the event stream while locks are granted, released, expired and
// released by force.
func (p *prober) events() {
	const route = "/lock/events?prefix=event&kinds=granted,released,expired,forced,role,notable"
	seen := make(chan string, 1)
	go func() {
		text, _ := p.active.AdminRequest(time.Second, http.MethodGet, route, "")
		seen <- text
	}()

	c, waiter := p.dial(), p.dial()
	poll.Until(p.t, "the stream of events has ended", func() bool {
		c.Release(c.Acquire("600", "event/1"), "event/1")
		c.Acquire("0.001", "event/2")
		waiter.Send("A 600 0 event/2")
		p.request(p.active, http.MethodDelete, "/lock/keys/event%2F2?token=", waiter.ReceiveGrant("event/2"))
		return len(seen) > 0
	})
	for _, event := range regexp.MustCompile(`(?m)^data: .*"event":"(\w+)".*$`).FindAllStringSubmatch(<-seen, -1) {
		p.found.add("GET %s", route)
		p.found.addJSON(p.t, "GET /lock/events "+event[1], strings.TrimPrefix(event[0], "data: "))
	}
}
