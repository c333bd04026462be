package main

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"
)

// cold measures a new JVM's first lock at a secured cluster, with the CPU quota of a small pod.
func (s *suite) cold() {
	took, err := s.firstJavaLock()
	if err != nil {
		s.fail("Java with a tenth of a core", "the first lock", err)
		return
	}
	s.table("The first TLS lock with a tenth of a core", "", "seconds").add("Java", short(took.Seconds()))
}

// firstJavaLock runs the conformance driver with the JVM's default options, and times its first acquire.
func (s *suite) firstJavaLock() (time.Duration, error) {
	script := filepath.Join(s.root, "client", "java", "check.sh")
	if _, err := output(s.ctx, s.root, script, "tools"); err != nil {
		return 0, fmt.Errorf("%w, because its tools are missing: %w", errMissing, err)
	}
	group, err := newCgroup(10)
	if err != nil {
		return 0, err
	}
	defer func() { _ = os.Remove(group) }()

	driver, err := output(s.ctx, s.root, script, "driver")
	if err != nil {
		return 0, err
	}
	words := strings.Split(driver, "\t")
	java, jar := words[1], words[len(words)-1]
	v, err := s.start(setup{product: initialized, replication: "quorum"})
	if err != nil {
		return 0, err
	}

	const launch = `echo $$ >"$1/cgroup.procs"; . "$2"; exec "$3" -jar "$4"`
	w, err := newWorker(s.dir, exec.Command("sh", "-aec", launch, "sh", group, v.teamFile, java, jar))
	if err != nil {
		return 0, err
	}
	defer w.stop()

	if err := askDriver(w, "open-env"); err != nil {
		return 0, err
	}
	began := time.Now()
	err = askDriver(w, "acquire key=first")
	return time.Since(began), err
}

// askDriver sends one command to a conformance driver, and waits for its success.
func askDriver(w *worker, command string) error {
	if _, err := fmt.Fprintln(w.input, "1", command); err != nil {
		return err
	}
	_ = w.output.SetReadDeadline(time.Now().Add(patience))
	for w.messages.Scan() {
		line := w.messages.Text()
		if strings.HasPrefix(line, "1 ok") {
			return nil
		}
		if line != "ready" {
			return fmt.Errorf("%s: %s", command, line)
		}
	}
	return fmt.Errorf("%s: %w\n%s", command, cmp.Or(w.messages.Err(), io.EOF), w.logged())
}
