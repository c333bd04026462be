package packages

import (
	"strings"
	"testing"
)

const (
	installTeamFile = "echo LOCK_ADDR=lock1,lock2 | install -D -m 644 /dev/stdin /etc/billing/client.env"
	ranOnce         = "test $(wc -l </tmp/runs) = 1"
)

// bootWithJob starts a machine with the server and the job that docs/use/schedules.md names.
func bootWithJob(t *testing.T) *machine {
	t.Helper()
	m := boot(t)
	m.addUser()
	m.run(installNew)
	m.run(installTeamFile)
	m.run(`echo 'echo $LOCK_TOKEN >>/tmp/runs' | install /dev/stdin /usr/local/bin/nightly-sync`)
	return m
}

// Ten copies of the line stand for ten machines whose clocks differ by up to a second.
func TestCronRunsJobOnceAndSilently(t *testing.T) {
	m := bootWithJob(t)
	path, job, _ := strings.Cut(strings.TrimSpace(commands(t, "use/schedules.md", "Cron")), "\n")
	line := strings.Join(strings.Fields(job)[5:], " ")
	m.run(`{ echo ` + path + `; for i in {0..9}; do
			echo "@reboot sleep 0.$i; ` + line + ` >>/tmp/mail 2>&1 && echo >>/tmp/done"
		done; } | crontab -u user -
		rm -f /run/crond.reboot; systemctl restart cron`)
	m.await("test $(wc -l </tmp/done) = 10")
	m.run(ranOnce + "; diff /dev/null /tmp/mail")
}

func TestTimerRunsJobOnce(t *testing.T) {
	m := bootWithJob(t)
	m.run(commands(t, "use/schedules.md", "systemd timers"))
	m.run("systemd-analyze verify /etc/systemd/system/nightly-sync.* 2>&1 | diff /dev/null -")
	m.run("TZ=UTC systemctl list-timers nightly-sync.timer", "03:00:00 UTC")

	// Unlike a nightly timer, this one can reach systemd's limit of five starts in ten seconds.
	m.run(`sed -i 's|03:00|*:*:0/3|' /etc/systemd/system/nightly-sync.timer
		sed -i '/^\[Unit]/a StartLimitIntervalSec=0' /etc/systemd/system/nightly-sync.service
		systemctl daemon-reload; systemctl restart nightly-sync.timer`)
	m.await("journalctl -u nightly-sync | grep 'held by nightly-sync on lock1'")
	m.run("systemctl stop nightly-sync.timer; systemctl start nightly-sync; " + ranOnce)

	m.run("systemctl stop caddylock; systemctl start nightly-sync || systemctl show nightly-sync", "ExecMainStatus=69")
}
