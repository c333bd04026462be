package packages

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// site is an operator's machine and the machines for the nodes, on a network of their own.
type site struct {
	t     *testing.T
	desk  *machine
	nodes []*machine
}

const hosts = `10.73.0.1 lock-a.example.com
10.73.0.2 lock-b.example.com
10.73.0.3 lock-c.example.com
10.73.0.4 lock-d.example.com`

// newSite boots the operator's machine, which has the bridge and can install Prometheus.
func newSite(t *testing.T) *site {
	t.Helper()
	desk := boot(t)
	desk.addUser()
	desk.ip("link add name lan type bridge")
	desk.connect(100)
	desk.run(`cp -a /opt/lists/* /var/lib/apt/lists; echo 'APT::Install-Recommends "false";' >/etc/apt/apt.conf.d/small`)
	desk.run(asUser(`ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519
		printf '%s\n' 'StrictHostKeyChecking accept-new' 'KexAlgorithms curve25519-sha256' >.ssh/config; chmod 600 .ssh/config`))
	return &site{t: t, desk: desk}
}

// addMachine boots the next empty machine, on which the operator can log in.
func (s *site) addMachine() {
	s.t.Helper()
	m := startAnother(s.t, "--boot")
	s.nodes = append(s.nodes, m)
	m.await("systemctl is-active multi-user.target")
	m.addUser()
	m.run(asUser("umask 077; mkdir .ssh; echo '" + s.desk.run("cat ~user/.ssh/id_ed25519.pub") + "' >.ssh/authorized_keys"))
	s.desk.ip(fmt.Sprintf("link add name port%d up master lan type veth peer name lan netns %s", len(s.nodes), m.pid))
	m.connect(len(s.nodes))
}

// ip runs the host's ip in the machine's network namespace.
func (m *machine) ip(args string) {
	m.t.Helper()
	if output, err := exec.Command("nsenter", "--net", "--target", m.pid, "sh", "-c", "ip "+args).CombinedOutput(); err != nil {
		m.t.Fatalf("ip %s: %v\n%s", args, err, output)
	}
}

func (m *machine) connect(number int) {
	m.t.Helper()
	m.ip(fmt.Sprintf("address add 10.73.0.%d/24 dev lan", number))
	m.ip(fmt.Sprintf("address add fd73::%d/64 dev lan nodad", number))
	m.ip("link set lan up")
	m.run("echo '" + hosts + "' >>/etc/hosts")
}

// follow runs the commands under a heading of the page.
func (s *site) follow(heading string, want ...string) {
	s.t.Helper()
	s.t.Log(heading)
	s.desk.run(asUser(commands(s.t, "operate/production.md", heading)), want...)
}

// fail is like follow for a section whose last command must fail.
func (s *site) fail(heading string, want ...string) {
	s.t.Helper()
	script := strings.TrimSpace(commands(s.t, "operate/production.md", heading))
	s.desk.run(asUser(script+" || echo 'it has failed'"), append(want, "it has failed")...)
}

// installOn follows "Install the package" with other hosts than the page's.
func (s *site) installOn(names string) {
	s.t.Helper()
	const listed = "lock-a.example.com lock-b.example.com lock-c.example.com"
	before, after, found := strings.Cut(commands(s.t, "operate/production.md", "Install the package"), listed)
	if !found {
		s.t.Fatalf("the loop that installs the package does not list %s", listed)
	}
	s.desk.run(asUser(before + names + after))
}

// deploy follows that section, and waits until all nodes vote.
func (s *site) deploy() {
	s.t.Helper()
	s.follow("Deploy", "runs the new configuration")
	for _, m := range s.nodes {
		m.run("! ls -d ~user/caddylock-????????/")
	}
	s.desk.await(asTeam("billing", fmt.Sprintf("caddylock status | grep '%d of %[1]d voters'", len(s.nodes))))
}

// asTeam returns a script that runs with the variables of a team and of the operator.
func asTeam(team, script string) string {
	return asUser("set -a; . cluster/operator/operator.env; . cluster/teams/" + team + "/client.env\n" + script)
}

// awaitSeries waits until a query to Prometheus has a result.
func (s *site) awaitSeries(query string) {
	s.t.Helper()
	s.desk.await("promtool query instant http://localhost:9090 '" + query + "' | grep '=>' || { sleep 2; false; }")
}

func TestProductionPage(t *testing.T) {
	s := newSite(t)
	for range 3 {
		s.addMachine()
	}

	began := time.Now()
	s.follow("Write the files", "Mode: quorum")
	s.follow("Install the package")
	s.follow("Deploy")
	s.follow("Take a lock", "locked\n", "replication quorum")
	t.Logf("from empty machines to a lock: %.0f s", time.Since(began).Seconds())
	token := s.desk.run(asTeam("billing", "caddylock acquire billing/held --lease 1h"))
	stillHeld := asTeam("billing", "caddylock keep billing/held --lease 1h --unavailable-after 30s "+token)

	s.addAlerts()
	s.awaitSeries(`sum(up{job="caddylock"}) == 3`)
	s.follow("See one fire")
	s.desk.run(asTeam("billing", "caddylock status; caddylock history"), "lock-c.example.com")
	s.awaitSeries(`ALERTS{alertname="CaddyLockMajorityLost"}`)
	s.awaitSeries(`ALERTS{alertname="CaddyLockMajorityLost",alertstate="firing"}`)
	t.Logf("to a firing alert: %.0f s", time.Since(began).Seconds())
	s.desk.run(`exec 3<>/dev/tcp/localhost/9090; printf 'GET /classic/alerts HTTP/1.0\r\n\r\n' >&3; cat <&3`, "CaddyLockMajorityLost")
	s.deploy()

	for _, step := range []func(){s.checkNode, s.loseAndRestore, s.change, s.takeAccessAway, s.makeMistakes} {
		step()
		s.desk.run(stillHeld)
	}
}

// The new machines come first, and each has run the package's single node more recently than the old one
// has started.
func TestProductionSingleNodeKeepsLocksWhenItGetsPeers(t *testing.T) {
	s := newSite(t)
	for range 3 {
		s.addMachine()
	}
	s.desk.run(installClient)
	s.desk.run(asUser("caddylock init lock-c.example.com"))
	s.installOn("lock-c.example.com")

	s.nodes[2].hold()
	s.fail("Deploy", "a lock server is in use")
	s.nodes[2].run("caddylock force-release held --yes")
	s.follow("Deploy", "runs the new configuration")
	token := s.desk.run(asTeam("default", "caddylock acquire held --lease 1h"))

	s.desk.run(asUser("caddylock add-team billing; caddylock add-node lock-a.example.com lock-b.example.com"))
	s.follow("Install the package")
	s.deploy()
	s.desk.run(asTeam("default", "caddylock keep held --unavailable-after 30s "+token))
}

// These nodes' folders are not named like their hosts, and only scp wants an IPv6 address in brackets.
func TestProductionInstallsOnIPv6AddressAndOtherPort(t *testing.T) {
	s := newSite(t)
	for range 3 {
		s.addMachine()
	}
	s.desk.run(installClient)
	s.desk.run(asUser("caddylock init --team billing lock-a.example.com:7400 '[fd73::2]' '[fd73::3]:7400'"))
	s.installOn("lock-a.example.com fd73::2 fd73::3")
	s.deploy()
	s.follow("Take a lock", "locked\n")
}

// addAlerts adds the printed lines, first with an indentation that hides the rules from Prometheus.
func (s *site) addAlerts() {
	const config = " /etc/prometheus/prometheus.yml"
	s.fail("Add the alerts", "- caddylock/alerts.yml", "- job_name: caddylock")
	s.desk.run("! grep caddylock" + config)

	s.desk.run(`sed '1,/^scrape_configs:/d' ~user/cluster/prometheus/prometheus.yml >>` + config)
	s.desk.run(`sed -i 's|^rule_files:|&\n  - caddylock/alerts.yml\n    - "rules/*.yml"|'` + config)
	s.fail("Add the alerts", "has the entry caddylock/alerts.yml", "same indentation")

	s.desk.run(`sed -i 's|^    - "rules|  - "rules|'` + config)
	s.follow("Add the alerts", "Prometheus has the rules")
}

// takeAccessAway removes a team and replaces a token while the first node is cut off.
func (s *site) takeAccessAway() {
	s.desk.run(asUser("cp -r cluster/teams old"))
	denied := asTeam("billing", `for team in search billing; do
		export $(grep TOKEN old/$team/client.env)
		caddylock query $team/x --unavailable-after 30s || echo "$team got $?"
	done`)

	s.nodes[0].ip("link set lan down")
	s.follow("Removing a team")
	s.follow("Replacing a leaked token")
	s.fail("Deploy", "3 of 4 nodes", "lock-a.example.com (scp: unreachable)")

	s.nodes[0].ip("link set lan up")
	s.desk.await(asTeam("billing", "caddylock status | grep 'lock-a.example.com:7301 is configured differently'"))
	s.desk.run(denied, "search got 77", "billing got 77")
	s.deploy()
	s.nodes[0].run("grep 'client search' /etc/caddylock/cluster.caddyfile~")
}

func (s *site) checkNode() {
	s.follow("Open the status page", "Fingerprint=")
	s.desk.await(asTeam("billing", "caddylock ping --ready"))
	s.follow("What a team can do", `"token"`, "held by")

	m := s.nodes[0]
	m.await(asUser("caddylock ping --ready"))
	m.run("! find /etc/caddylock -perm /027 | grep .")
	m.run("! find /etc/caddylock /home -name ca-key.pem | grep .")
	m.run("cd /usr/share/caddylock; cat prometheus-alerts.yml grafana-dashboard.json", "CaddyLockMajorityLost", `"panels"`)
}

// loseAndRestore loses the operator's folder, and the first node with its disk.
func (s *site) loseAndRestore() {
	s.follow("Backup")
	s.desk.run("rm -r ~user/cluster")
	s.follow("Restore")

	// The next lock shows that the loss has been noticed only if the lost node was the active one.
	s.desk.await(asTeam("search", "caddylock status | grep '^lock-a.example.com:7301 is active'"))
	lost := s.nodes[0]
	lost.ip("link set lan down")
	s.desk.run(asTeam("search", "caddylock run search/index --wait 30s -- true; caddylock status; caddylock ls"), "2 of 3 voters", "billing/held")
	lost.run("apt-get purge caddylock; rm -r /etc/caddylock /var/lib/caddylock")
	lost.ip("link set lan up")

	s.follow("Install the package")
	s.deploy()
}

func (s *site) change() {
	const certificate = "cat /etc/caddylock/node.pem"
	first := s.nodes[0]
	pid := first.run(mainPID)
	before := first.run(certificate)

	s.addMachine()
	for _, heading := range []string{"Changing an option", "Adding a team", "Adding a node", "Renewing the certificates"} {
		s.follow(heading)
	}
	s.installOn("lock-d.example.com")
	s.deploy()
	s.follow("Add the alerts")

	s.desk.run(asTeam("reports", "caddylock run reports/daily -- true; ! caddylock acquire reports/"+strings.Repeat("k", 256)), "key")
	s.awaitSeries(`sum(up{job="caddylock"}) == 4`)
	if first.run(mainPID) != pid || first.run(certificate) == before {
		s.t.Error("want the same process with a new certificate")
	}
}

func (s *site) makeMistakes() {
	first := s.nodes[0]
	s.desk.run(asUser("scp -r cluster/nodes/lock-b.example.com lock-a.example.com:other"))
	first.run("! sh ~user/other/install.sh", "this machine is the node lock-a.example.com:7301")

	// The script validates as root, which must not create the log.
	s.desk.run(`sed -i 's|^\tauto_https.*|&\n\tlog audit {\n\t\toutput file /var/lib/caddylock/logs/audit\n\t}|' ~user/cluster/nodes/*/Caddyfile`)
	s.deploy()

	s.desk.run(asUser("echo 'max_lese 1h' >>cluster/cluster.caddyfile"))
	s.fail("Deploy", "max_lese", "the previous files are back")
	first.run("systemctl restart caddylock")
	first.await("caddylock status")
}
