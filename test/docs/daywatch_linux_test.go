package docs

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"regexp"
	"strings"
	"time"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// What the day deserves. Each entry names the program that causes it.
var (
	deservedMetrics = regexp.MustCompile(strings.Join([]string{
		`code="pool-idle",severity="info"`, // pool-queue.sh
		`code="queue-full"`,                // conflicts.sh
		`code="not-held"`,                  // any client repeats a release whose reply is slow
	}, "|"))
	// pool-queue.sh ends long before this alert would fire.
	deservedAlerts = `ALERTS{alertname="CaddyLockPoolIdle",alertstate="pending"}`
)

var (
	// troubleMetric matches the samples that are above 0 and should not be. Refusals include denials.
	troubleMetric = regexp.MustCompile(`(?m)^caddy_lock_(problems|job_failing|\w*refusals_total|\w+_disconnects_total)\b.* [1-9]\S*$`)
	calmLogLine   = regexp.MustCompile(`^\{"level":"(debug|info)"`)
)

// checkLog fails for each warning or error that the nodes have logged after an offset.
func (d *day) checkLog(offset int) {
	for line := range strings.Lines(d.servers.printed()[offset:]) {
		if !calmLogLine.MatchString(line) {
			d.t.Errorf("a node logged: %s", line)
		}
	}
}

// watchProblems checks the nodes twice a second, and once more in stop. It reports each finding once.
func (d *day) watchProblems() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan struct{})
	go func() {
		defer close(stopped)
		reported := map[string]bool{}
		for last := false; !last; {
			select {
			case <-ctx.Done():
				last = true
			case <-time.After(time.Second / 2):
			}
			for _, problem := range d.problems() {
				if !reported[problem] {
					reported[problem] = true
					d.t.Error(problem)
				}
			}
		}
	}()
	return func() {
		cancel()
		<-stopped
	}
}

// problems returns the problems and refusals of all nodes that the day does not deserve.
func (d *day) problems() (found []string) {
	for i, node := range d.nodes {
		metrics, err := d.metrics(node)
		if err != nil {
			found = append(found, err.Error())
		}
		for _, sample := range troubleMetric.FindAllString(metrics, -1) {
			if !deservedMetrics.MatchString(sample) {
				found = append(found, fmt.Sprintf("node %d reports %s", i+1, sample))
			}
		}
	}
	return found
}

// checkNoLongWait is for the evening, when only candidates wait. CaddyLockLongWait would take ten
// minutes to fire, so this reads the metric behind it.
func (d *day) checkNoLongWait() {
	d.t.Helper()
	poll.Until(d.t, "candidates wait, and do not count for CaddyLockLongWait", func() bool {
		metrics, _ := d.metrics(d.nodes[0])
		return strings.Contains(metrics, "\ncaddy_lock_longest_wait_seconds 0\n") && !strings.Contains(metrics, "\ncaddy_lock_waiters 0\n")
	})
}

// metrics reads a node's metrics from its admin socket.
func (d *day) metrics(node string) (string, error) {
	dial := func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("unix", d.nodeDir(node)+"/admin")
	}
	return fetchText(dial, "http://127.0.0.1/metrics")
}

// fetchText returns the body of a successful GET. dial may be nil.
func fetchText(dial func(context.Context, string, string) (net.Conn, error), address string) (string, error) {
	transport := &http.Transport{DialContext: dial, DisableKeepAlives: true, DisableCompression: true}
	response, err := (&http.Client{Transport: transport, Timeout: poll.Timeout}).Get(address)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()

	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return "", fmt.Errorf("%s answered %s: %s", address, response.Status, body)
	}
	return string(body), err
}

// watchAlerts starts Prometheus with the files of init, and intervals of a second. check fails for every
// alert since then. That includes pending ones, because the day is shorter than most alerts wait.
func (d *day) watchAlerts() (check func()) {
	d.t.Helper()
	program, err := exec.LookPath("prometheus")
	must(d.t, err)
	address := ports.Free(d.t)
	d.run(`cd "$DIR/prometheus"; sed -i 's/_interval: .*/_interval: 1s/' prometheus.yml
		'` + program + `' --config.file prometheus.yml --storage.tsdb.path data --web.listen-address ` + address + " &")

	expectNone := func(query string) error {
		answer, err := fetchText(nil, "http://"+address+"/api/v1/query?query="+url.QueryEscape(query))
		if err == nil && !strings.Contains(answer, `"result":[]`) {
			return fmt.Errorf("the query %s finds %s", query, answer)
		}
		return err
	}
	// Some alerts are pending until the first scrapes.
	must(d.t, poll.Within(d.t.Context(), time.Minute, func() error {
		return expectNone(`absent(sum(up) == 3) or last_over_time(ALERTS[3s])`)
	}))

	began := time.Now()
	return func() {
		span := time.Since(began).Milliseconds()
		query := fmt.Sprintf("last_over_time(ALERTS[%[1]dms]) unless last_over_time(%[2]s[%[1]dms])", span, deservedAlerts)
		if err := expectNone(query); err != nil {
			d.t.Error(err)
		}
	}
}
