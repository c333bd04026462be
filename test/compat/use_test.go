package compat

import (
	"bufio"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/clustertest"
)

// accessToken is by what the servers know a client.
const accessToken = "compat-compat-compat-compat"

// options are those of the cluster that is looked at.
var options = fmt.Sprintf(`access {
	allow acquire *
	allow query *
	client known {
		token_sha256 %x
		allow acquire *
		allow query *
	}
}`, sha256.Sum256([]byte(accessToken)))

// user uses all that a cluster of two nodes offers, and notes it.
type user struct {
	t       *testing.T
	found   offers
	active  *clustertest.Node
	standby *clustertest.Node
	// site is where the first node has the status page.
	site string
}

// use does everything once.
func use(t *testing.T) *user {
	u := &user{t: t, found: make(offers), site: clustertest.FreeAddr(t)}
	cluster := clustertest.Start(t, clustertest.Config{Size: 2, Options: options, Configure: u.addSite})
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	u.active = cluster.Active()
	u.standby = cluster.Others(u.active)[0]
	u.found.help(func(args ...string) string {
		out, _ := u.active.Command(args...).CombinedOutput()
		return string(out)
	}, "lock")
	u.modules()
	u.protocol()
	u.occupy()
	u.commands()
	u.exitCodes()
	u.routes()
	return u
}

// addSite adds the status page to the configuration of the first node.
func (u *user) addSite(n *clustertest.Node, usual string) string {
	if u.active != nil {
		return usual
	}
	u.active = n
	return fmt.Sprintf("%s\nhttp://%s {\n\tlock_status {\n\t\tforce_release\n\t}\n}\n", usual, u.site)
}

func (u *user) modules() {
	out, err := u.active.Command("list-modules").Output()
	if err != nil {
		u.t.Fatal(err)
	}
	for _, module := range regexp.MustCompile(`(?m)^(\S+\.)?lock(_\w+)?$`).FindAllString(string(out), -1) {
		u.found.add("module %s", module)
	}
}

// talker is a connection to a lock server, by hand.
type talker struct {
	t    *testing.T
	conn net.Conn
	in   *bufio.Reader
}

func (u *user) dial() *talker { return dial(u.t, u.active) }

func dial(t *testing.T, n *clustertest.Node) *talker {
	t.Helper()
	conn, err := net.Dial("tcp", n.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(clustertest.Patience))
	return &talker{t, conn, bufio.NewReader(conn)}
}

func (c *talker) send(line string) {
	if _, err := fmt.Fprintf(c.conn, "%s\n", line); err != nil {
		c.t.Fatal(err)
	}
}

func (c *talker) ask(line string) string {
	c.send(line)
	reply, err := c.in.ReadString('\n')
	if err != nil {
		c.t.Fatalf("%s is answered by %q: %v", line, reply, err)
	}
	return strings.TrimSuffix(reply, "\n")
}

// changing is what differs each time in a conversation.
var changing = regexp.MustCompile(`\b[0-9]{10,}\b|\b[0-9]+\.[0-9]+\b`)

// protocol says each op, and hears most codes. TOKEN stands for the last one granted.
func (u *user) protocol() {
	for _, conversation := range [][]string{
		{
			"P", "A 30 0 free", "K TOKEN 30 free", "Q free", "A 30 try free", "A#3 30 0.01 free", "R 1 free", "R TOKEN free", "R TOKEN free",
			"Q free", "A 0 0 k", "A 30 -1 k", "A 30 0 ", "C 1 k", "X 1",
		},
		{"H compat.......... 1", "A#7 30 0 free", "C 7 free", "A#8 30 0 free", "R#9 TOKEN free", "Q#10 free", "P#11"},
		{"H compat.......... 1", "A 30 0 free", "H compat.......... 3", "X 2", "K 1 30 free", "R 1 free"},
		{"H compat.......... 4 " + accessToken},
		{"H compat.......... 5 not-known-not-known-not-known"},
	} {
		c, token := u.dial(), ""
		for _, line := range conversation {
			reply := c.ask(strings.Replace(line, "TOKEN", token, 1))
			if fields := strings.Fields(reply); reply[0] == 'A' {
				token = fields[1]
			}
			reply = changing.ReplaceAllString(reply, "…")
			u.found.add("protocol %s | %s", line, strings.Replace(reply, "Q … 30 ", "Q … … ", 1))
		}
	}
	if reply := u.dial().ask("nonsense"); strings.HasPrefix(reply, "E malformed ") {
		u.found.add("protocol nonsense | E malformed")
	}
}

// occupy has a key held by a known client and wanted by two others, and holds one that is
// no text.
func (u *user) occupy() { occupy(u.t, u.active) }

func occupy(t *testing.T, n *clustertest.Node) {
	t.Helper()
	holder, waiter, plain := dial(t, n), dial(t, n), dial(t, n)
	holder.ask("H holder.......... 1 " + accessToken)
	holder.ask("A#1 600 0 held")
	holder.ask("A#2 600 0 \xff")
	waiter.ask("H waiter.......... 1")
	waiter.send("A#1 600 2000000000 held") // still waits when it is read in years
	plain.send("A 600 0 held")
	clustertest.Eventually(t, func() error {
		if status := dial(t, n).ask("Q held"); !strings.HasSuffix(status, " 2 held") {
			return fmt.Errorf("two clients should wait: %s", status)
		}
		return nil
	})
}

// commands notes what the commands print that have --json.
func (u *user) commands() {
	for name, args := range map[string]string{
		"acquire": "acquire free --lease 1ms", "query": "query held", "bench": "bench --workload 1x1 --duration 10ms",
		"status": "status", "ls": "ls", "show": "show held",
	} {
		cmd := u.lock(args + " --json")
		var said bytes.Buffer
		cmd.Stderr = &said
		out, err := cmd.Output()
		if err != nil {
			u.t.Fatalf("%v: %v\n%s", cmd.Args, err, &said)
		}
		for line := range strings.Lines(string(out)) {
			u.found.answer(u.t, "caddy lock "+name+" --json:", line)
		}
	}
	out, err := u.lock("run free --try -- env").Output()
	if err != nil {
		u.t.Fatal(err)
	}
	for _, variable := range regexp.MustCompile(`(?m)^LOCK_(KEY|TOKEN)=`).FindAllString(string(out), -1) {
		u.found.add("caddy lock run gives its command %s", variable)
	}
}

// lock returns a command, with the active node in its environment.
func (u *user) lock(args string) *exec.Cmd {
	fields := append([]string{"lock"}, strings.Fields(args)...)
	if slices.Contains([]string{"status", "ls", "show", "force-release"}, fields[1]) {
		fields = append(fields, "--address", u.active.Admin())
	}
	cmd := u.active.Command(fields...)
	cmd.Env = append(cmd.Env, "LOCK_ADDR="+u.active.Addr)
	return cmd
}

func (u *user) exitCodes() {
	plain := u.t.TempDir() + "/plain"
	if err := os.WriteFile(plain, nil, 0o600); err != nil {
		u.t.Fatal(err)
	}
	for _, args := range []string{
		"query", "run held --try -- true", "run held --wait 1ms -- true", "acquire held --try", "acquire free --lease 9999h",
		"release free 1", "keep free 1", "release held 1", "run free -- /does/not/exist", "run free -- " + plain, "run free -- false",
		"ping", "ping --ready", "query free --unavailable-after 1ms --addr unix//does/not/exist",
	} {
		u.found.add("caddy lock %s: exit code %d", strings.Replace(args, plain, "FILE", 1), u.exitCode(u.lock(args)))
	}
	// That these are wrong shows that they are read.
	for _, variable := range []string{
		"LOCK_ADDR=:::", "LOCK_ACCESS_TOKEN=short", "LOCK_TLS=perhaps", "LOCK_TLS_CA=/does/not/exist",
		"LOCK_TLS_CERT=/does/not/exist", "LOCK_TLS_KEY=/does/not/exist", "LOCK_TLS_SERVER_NAME=elsewhere",
	} {
		cmd := u.lock("query free --unavailable-after 1ms")
		cmd.Env = append(cmd.Env, variable)
		u.found.add("%s caddy lock query free: exit code %d", variable, u.exitCode(cmd))
	}
}

func (u *user) exitCode(cmd *exec.Cmd) int {
	err := cmd.Run()
	if _, is := errors.AsType[*exec.ExitError](err); err != nil && !is {
		u.t.Fatal(err)
	}
	return cmd.ProcessState.ExitCode()
}

// routes notes what the admin endpoint answers, but for what ends things.
func (u *user) routes() {
	u.look()
	u.page()
	holder := strings.Fields(u.dial().ask("Q held"))
	u.get(u.active, http.MethodDelete, "/lock/keys/held?token=", holder[1])
	u.get(u.active, http.MethodPost, "/lock/handoff?for=1m&to=", u.standby.Addr)
	u.active, u.standby = u.standby, u.active
}

// look notes what there is to be seen. Some of it comes with time.
func (u *user) look() {
	for _, n := range []*clustertest.Node{u.active, u.standby} {
		for _, route := range []string{
			"/lock/status", "/lock/keys", "/lock/keys?prefix=he&limit=1&held=true&waiting=true", "/lock/keys?limit=1",
			"/lock/keys/held", "/lock/keys/?key=held", "/lock/contended", "/lock/contended?limit=1",
		} {
			u.get(n, http.MethodGet, route, "")
		}
		metrics, err := n.Ask(clustertest.Patience, http.MethodGet, "/metrics", "")
		if err != nil {
			u.t.Fatal(err)
		}
		u.found.metrics(metrics)
	}
}

// page notes what the status page answers.
func (u *user) page() {
	for _, route := range []string{"/", "/status", "/keys", "/keys/held", "/contended"} {
		response, err := http.Get("http://" + u.site + route)
		if err != nil {
			u.t.Fatal(err)
		}
		text, err := io.ReadAll(response.Body)
		_ = response.Body.Close()
		if err != nil || response.StatusCode != http.StatusOK {
			u.t.Errorf("the status page answers %s with %s (%v): %s", route, response.Status, err, text)
		}
		if route != "/" {
			u.found.answer(u.t, "status page GET "+route, string(text))
		}
	}
}

// get notes the fields of an answer. Where the value of the last parameter differs each time,
// it is not noted.
func (u *user) get(n *clustertest.Node, method, route, value string) {
	answer, err := n.Ask(clustertest.Patience, method, route+value, "")
	if err != nil {
		u.t.Fatal(err)
	}
	u.found.answer(u.t, method+" "+route, answer)
}

// watch notes what events have, while keys are acquired, expire and are taken away.
func (u *user) watch() {
	const pause = 10 * time.Millisecond // for the processor's sake
	const route = "/lock/events?prefix=event&kinds=granted,released,expired,forced,role,notable"
	c, waiter := u.dial(), u.dial()
	seen := make(chan string)
	go func() {
		text, _ := u.active.Ask(time.Second, http.MethodGet, route, "")
		seen <- text
	}()
	for {
		select {
		case text := <-seen:
			for _, event := range regexp.MustCompile(`(?m)^data: .*"event":"(\w+)".*$`).FindAllStringSubmatch(text, -1) {
				u.found.add("GET %s", route)
				u.found.answer(u.t, "GET /lock/events "+event[1], strings.TrimPrefix(event[0], "data: "))
			}
			return
		default:
		}
		time.Sleep(pause)
		token := strings.Fields(c.ask("A 600 0 event/1"))[1]
		c.ask("R " + token + " event/1")
		c.ask("A 0.001 0 event/2")
		token = strings.Fields(waiter.ask("A 600 0 event/2"))[1]
		u.get(u.active, http.MethodDelete, "/lock/keys/event%2F2?token=", token)
	}
}
