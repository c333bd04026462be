package packages

import (
	"regexp"
	"testing"
)

const (
	installOld    = "apt-get install -y /old/caddylock_*_amd64.deb"
	installNew    = "apt-get install -y --reinstall /new/caddylock_*_amd64.deb"
	installClient = "apt-get install -y /new/caddylock-client_*_amd64.deb"

	mainPID             = "systemctl show --property MainPID --value caddylock"
	runsInstalledBinary = "test /proc/$(" + mainPID + ")/exe -ef /usr/bin/caddylock-server"
)

func TestUpgradeAndRemovalKeepLocks(t *testing.T) {
	t.Parallel()
	for name, tool := range map[string]struct{ installOld, installNew, remove string }{
		"deb": {installOld, installNew, "apt-get remove -y caddylock"},
		// On Debian, rpm does not know which dependencies are installed.
		"rpm": {"rpm -U --nodeps /old/caddylock-*.x86_64.rpm", "rpm -U --nodeps /new/caddylock-*.x86_64.rpm", "rpm -e caddylock caddylock-client"},
	} {
		t.Run(name, func(t *testing.T) {
			m := boot(t)
			m.run(tool.installOld)
			stillHeld := m.hold()
			m.run("echo '# edited' >>/etc/caddylock/Caddyfile; systemctl reload caddylock")

			m.run(tool.installNew, "the service is running")
			m.run(runsInstalledBinary)
			m.run(stillHeld)
			m.run("systemctl is-enabled caddylock; cat /etc/caddylock/Caddyfile", "# edited")

			m.run(tool.remove, "/var/lib/caddylock and the user caddylock were kept")
			m.run("! systemctl is-active caddylock")
			m.run("! find /usr /etc/systemd | grep caddylock")

			m.run(tool.installNew, "the service is running")
			m.run("systemctl is-enabled caddylock; stat -c '%U:%G %a' /etc/caddylock/Caddyfile", "root:caddylock 640")
			m.run(stillHeld)
		})
	}
}

// The unit's sandbox must let the service write its journal.
func TestKilledServiceKeepsLocks(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	stillHeld := m.hold()
	m.run("systemctl kill --signal KILL caddylock")
	m.await("journalctl --unit caddylock | grep journal-restored")
	m.await("caddylock ping")
	m.run(stillHeld)
}

func TestPurgeKeepsData(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	stillHeld := m.hold()
	m.run("apt-get purge -y caddylock; test ! -e /etc/caddylock")
	m.run(installNew)
	m.run(stillHeld)
}

func TestUpgradeHandsOffFirst(t *testing.T) {
	m := boot(t)
	m.run(installOld)
	m.run(`cp /source/test/packages/testdata/cluster.caddyfile /etc/caddylock/Caddyfile
		printf '%s\n' PORT=7301 ADMIN=/run/caddylock/admin.sock >/etc/caddylock/environment
		systemctl restart caddylock`)
	stillHeld := m.hold()
	m.run("systemd-run --uid root -E PORT=7302 -E ADMIN=/run/standby.sock caddylock-server run --config /etc/caddylock/Caddyfile")
	m.await("caddylock status | grep '7302.*in sync'")

	m.run(installNew, "127.0.0.1:7302", "the service is running")
	m.run(runsInstalledBinary)
	m.run("caddylock ping --addr 127.0.0.1:7302", "active")
	m.run(stillHeld)
	log := m.run("journalctl --sync; journalctl --unit caddylock")
	if !regexp.MustCompile(`(?s)handoff-done.*SIGTERM`).MatchString(log) {
		t.Errorf("no handoff precedes the stop in\n%s", log)
	}
}

func TestUpgradeKeepsServiceState(t *testing.T) {
	m := boot(t)
	m.run(installOld)
	for _, change := range []string{"disable", "stop", "enable", "mask"} {
		const state = "systemctl show --property ActiveState,UnitFileState caddylock"
		m.run("systemctl " + change + " caddylock")
		before := m.run(state)
		m.run(installNew)
		m.run(state, before)
	}
}

func TestUpgradeWithBrokenConfigurationKeepsServing(t *testing.T) {
	m := boot(t)
	m.run(installOld)
	stillHeld := m.hold()
	m.run("sed -i s/layer4/layer5/ /etc/caddylock/Caddyfile")
	m.run(installNew, "the old version keeps running", "layer5")
	m.run(stillHeld)
}

func TestExpiredCertificateStopsItsDeploymentButNoUpgrade(t *testing.T) {
	const folder = "/root/cluster/nodes/lock1/"
	m := boot(t)
	m.run(installOld)
	m.run("caddylock init --dir /root/cluster lock1; sh " + folder + "install.sh; cp " + folder + "node.pem /root/good.pem")

	m.run("caddylock renew-certs --dir /root/cluster --valid-for 1s")
	m.run("cp -rL " + folder + " /root/copy; sed -i s,/etc/caddylock,/root/copy,g /root/copy/node.caddyfile")
	m.await("caddylock-server validate --config /root/copy/Caddyfile 2>&1 | grep 'has expired'")
	m.run("! sh "+folder+"install.sh", "has expired", "would reject the new node.pem")
	m.run("cmp /root/good.pem /etc/caddylock/node.pem")

	m.run("cp " + folder + "node.pem /etc/caddylock")
	m.run(installNew, "caddylock: warning: clients reject", "has expired", "the service is running")
	m.run("sh "+folder+"install.sh", "runs the new configuration")
}

func TestInstallationReportsTakenPort(t *testing.T) {
	m := boot(t)
	m.run("systemd-run --unit other --socket-property ListenStream=127.0.0.1:7301 true")
	m.run(installNew, "the service failed to start", "cannot serve locks at 127.0.0.1:7301")
	m.run("systemctl stop other.socket")
	m.await("caddylock ping")
}

func TestInstallationObeysPolicy(t *testing.T) {
	m := boot(t)
	m.run("echo 'exit 101' >/usr/sbin/policy-rc.d; chmod +x /usr/sbin/policy-rc.d")
	m.run(installNew, "policy-rc.d forbids")
	m.run("! systemctl is-active caddylock")
}

func TestInstallationWithoutSystemdSaysHowToStart(t *testing.T) {
	m := start(t, "--kill-signal", "KILL", "sleep", "infinity")
	output := m.run(installNew, "systemd is not running")
	m.run("systemctl is-enabled caddylock")
	m.run("(" + regexp.MustCompile(`install -d .*Caddyfile`).FindString(output) + ") &>/dev/null &")
	m.await("caddylock status")
	m.run("apt-get purge -y caddylock")
}

func TestPackagesReplaceEachOther(t *testing.T) {
	m := boot(t)
	m.run(installClient)
	m.run("! getent passwd caddylock")
	m.run("! caddylock status", "cannot reach Caddy")
	m.run("! caddylock status --config Caddyfile", "pass --address")
	m.run(installNew, "Removing caddylock-client")
	m.run("caddylock status")
	m.run(installClient, "Removing caddylock ")
	m.run("caddylock ping || echo code $?", "code 69")
}

func TestRunsBesideDebiansCaddy(t *testing.T) {
	m := boot(t)
	// Caddy starts without its dependencies.
	m.run("dpkg --force-depends --install /opt/caddy_*.deb /new/caddylock_*_amd64.deb")
	m.run("systemctl is-active caddy; caddylock ping; caddylock status")
}
