package packages

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"
)

// commands returns the first code block under a heading of a page in docs.
func commands(t *testing.T, page, heading string) string {
	t.Helper()
	text, err := os.ReadFile("../../docs/" + page)
	must(t, err)
	block := regexp.MustCompile("(?s)# " + heading + "\n.*?```\n(.*?)```").FindSubmatch(text)
	if block == nil {
		t.Fatalf("%s has no commands under %q", page, heading)
	}
	return string(block[1])
}

// addUser adds an ordinary user who may use sudo, and has the release in the home directory.
func (m *machine) addUser() {
	m.t.Helper()
	m.run(`useradd --create-home user; ln -s /new/* ~user
		echo 'user ALL=NOPASSWD: ALL' >/etc/sudoers.d/user
		echo 'APT::Get::Assume-Yes "true";' >/etc/apt/apt.conf.d/yes`)
}

// follow runs a section of docs/start/install.md as that user.
func (m *machine) follow(heading string, want ...string) {
	m.t.Helper()
	m.run(asUser(commands(m.t, "start/install.md", heading)), want...)
}

// asUser returns a script that runs another as that user.
func asUser(script string) string {
	return "cat >/tmp/script <<'END'\n" + script + "\nEND\nrunuser --login user -c 'sh -e /tmp/script'"
}

func TestInstallationGuide(t *testing.T) {
	m := boot(t)
	m.addUser()
	m.follow("Verifying the files", "amd64.deb: OK")
	began := time.Now()
	m.follow("Debian and Ubuntu", "locked with token ")
	t.Logf("from the file to a held lock: %.1f s", time.Since(began).Seconds())
	m.follow("Removing")
	m.follow("Only the client")
	m.follow("Tarballs", "locked\n")
}

func TestManualInstallationKeepsWorking(t *testing.T) {
	m := boot(t)
	m.addUser()
	// The earlier release stands in for a build.
	m.run(`cd; tar -xf /old/caddylock_*_linux_amd64.tar.gz --strip-components 1
		mv caddylock-server caddy; ln -s /bin/true xcaddy.sh; ln -s /source/packaging`)
	m.run("cd\n" + commands(t, "operate/deployment.md", "Without a package"))
	pid := m.run(mainPID)
	m.run(installNew, "runs another binary")
	stillHeld := m.hold()
	m.run("apt-get remove -y caddylock; systemctl is-enabled caddylock; test $(" + mainPID + ") = " + pid)

	m.run(asUser(commands(t, "operate/deployment.md", "Replacing a manual installation")))
	m.run(runsInstalledBinary)
	m.run(stillHeld)
	m.run("test -e /etc/systemd/system/multi-user.target.wants/caddylock.service")
}

// programOf returns the path of the job in a crontab line. For a shell with a quoted script, that is
// the script's first command.
func programOf(line string) string {
	commands := strings.Split(line, " -- ") // One run may start another.
	job := commands[len(commands)-1]
	if _, script, ok := strings.Cut(job, " -c '"); ok {
		job = script
	}

	program := strings.Fields(job)[0]
	if strings.Contains(program, "/") {
		return program
	}
	return "/usr/bin/" + program
}

// crontabLine matches a line that runs a job, with the choice of a shell that precedes it in its block.
// The groups are that choice, the command and the job's key.
var crontabLine = regexp.MustCompile(`(?m)^(?:(SHELL=.*)\n(?:\w+=.*\n)*)? *(?:[0-9*/,-]+ +){5}(.*?lock run (\S+) .*)`)

// Each line of the docs and the help runs unchanged, except that it is due when cron starts.
func TestCrontabLines(t *testing.T) {
	m := boot(t)
	m.addUser()
	m.run(installNew)
	m.run(installTeamFile + "; cp /etc/billing/client.env ~user")
	// One line runs its job only while these shards have a worker.
	m.run("for shard in billing/shard/{0..3}; do caddylock acquire $shard --lease 10m; done")

	lines := crontabLine.FindAllStringSubmatch(m.run("caddylock run --help | cat - /source/README.md /source/docs/*/*.md"), -1)
	if len(lines) == 0 {
		t.Fatal("found no crontab line")
	}
	for _, line := range lines {
		shell, command, key := line[1], line[2], line[3]
		t.Log(command)
		m.run(fmt.Sprintf(`cd ~user; echo 'echo $LOCK_TOKEN >/tmp/token' | install -D /dev/stdin %s
			crontab -u user - <<-'END'
			%s
			@reboot %s && mv /tmp/token /tmp/done
			END
			rm -f /run/crond.reboot /tmp/done; systemctl reset-failed cron; systemctl restart cron`, programOf(command), shell, command))
		m.await("grep '[0-9]' /tmp/done")

		// The next line may have the same key, and would be skipped during the at-least time.
		if strings.Contains(command, "--at-least") {
			m.run("caddylock force-release --yes " + key)
		}
	}
}

func TestManPagesAndCompletion(t *testing.T) {
	m := boot(t)
	m.run(installNew)
	m.run("man caddylock", "caddylock-run(1)")
	m.run("! for width in 60 70 80; do MANWIDTH=$width man caddylock; done | grep -E '[a-z](-|‐)$'")
	m.run("lexgrog $(man -w caddylock-run)", "caddylock-run - Runs a command")
	m.run("man caddylock run", "--lease", "LOCK_TOKEN", "* * * *")
	m.run("man caddylock status", "--watch")
	m.run("man caddylock-server run", "--config")
	for line, want := range map[string]string{
		"caddylock acq":          "acquire",
		"caddylock run key --le": "--lease",
		"caddylock status --wa":  "--watch",
		"caddylock-server vali":  "validate",
	} {
		m.run(`set +e; . /usr/share/bash-completion/bash_completion
			COMP_LINE='`+line+`'; COMP_WORDS=($COMP_LINE)
			COMP_POINT=${#COMP_LINE} COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
			__load_completion $COMP_WORDS; __start_$COMP_WORDS 2>/dev/null; echo $COMPREPLY`, want)
	}
}
