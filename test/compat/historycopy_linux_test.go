package compat

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/caddylock/caddylock/internal/adminapi"
	"github.com/caddylock/caddylock/lockcore/wire"
	"github.com/caddylock/caddylock/test/clustertest"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/workload"
)

// These benchmarks measure what it costs a pair with "replication sync" to copy a full history to its standby.
// Each runs once, whatever -benchtime says.

// copyTimeout exceeds the time that a full history takes on a slow link.
const copyTimeout = 3 * time.Minute

// fullPair is a pair whose active node has a full history.
type fullPair struct {
	b               *testing.B
	cluster         *clustertest.Cluster
	active, standby *clustertest.Node
}

// startFullPair leaves the standby stopped.
func startFullPair(b *testing.B, network *clustertest.Network) *fullPair {
	cluster := clustertest.Start(b, clustertest.Config{
		Size: 2, Network: network, Options: "replication sync\nfailback_delay 1h\nfailure_timeout 2s",
	})
	p := &fullPair{b, cluster, cluster.Nodes[0], cluster.Nodes[1]}
	p.standby.Stop()

	// Each record counts 0.8 KB, like the wait of a job. Many programs take turns, or the node would skip records.
	note := strings.Repeat("n", 250)
	for program := 0; p.history(p.active).ThinnedUntil.IsZero(); program++ {
		caller := nodetest.Dial(b, p.active.Addr)
		caller.Greet(wire.ClientID(fmt.Sprintf("job%dx", program), "host", fmt.Sprintf("%022d", program)), 1)
		for i := range 500 {
			key := fmt.Sprintf("order/%d/%d", program, i)
			caller.Send("A+note=" + note + " 60 0 " + key)
			caller.Release(caller.ReceiveGrant(key), key)
		}
		caller.HangUp()
	}
	return p
}

func (p *fullPair) get(node *clustertest.Node, route string) string {
	answer, err := node.AdminRequest(clustertest.Timeout, http.MethodGet, route, "")
	if err != nil {
		p.b.Fatal(err)
	}
	return answer
}

func (p *fullPair) history(node *clustertest.Node) (past adminapi.History) {
	if err := json.Unmarshal([]byte(p.get(node, "/lock/history?local=true&key=none")), &past); err != nil {
		p.b.Fatal(err)
	}
	return past
}

// joinEmpty starts the standby without a history.
func (p *fullPair) joinEmpty() {
	if err := os.RemoveAll(filepath.Join(p.standby.DataDir(), "lock", "history")); err != nil {
		p.b.Fatal(err)
	}
	p.standby.Start()
	p.cluster.AwaitInSync()
}

// await polls the standby's history twice a second, during a copy and without one.
func (p *fullPair) await(done func(*adminapi.History) bool) {
	for began := time.Now(); !done(new(p.history(p.standby))); time.Sleep(time.Second / 2) {
		if time.Since(began) > copyTimeout {
			p.b.Fatal("the copy has not finished")
		}
	}
}

func hasBegun(past *adminapi.History) bool { return past.Bytes > 64<<10 }

func isFull(past *adminapi.History) bool { return past.Bytes > past.MaxBytes*99/100 }

func after(d time.Duration) func(*adminapi.History) bool {
	end := time.Now().Add(d)
	return func(*adminapi.History) bool { return time.Now().After(end) }
}

// observed is what callers have seen.
type observed struct {
	took, longestPause time.Duration
	pairsPerSecond     float64
}

// loadUntil lets callers acquire and release their own keys, with a pause after each pair.
func (p *fullPair) loadUntil(callers int, pause time.Duration, done func(*adminapi.History) bool) observed {
	locks := clustertest.NewClient(p.b, p.cluster.Addrs()...)
	defer workload.CloseNow(locks)
	pair, began := workload.ClientPair(locks), time.Now()

	var pairs atomic.Int64
	var stopped atomic.Bool
	var running sync.WaitGroup
	longest := make([]time.Duration, callers)
	for i := range callers {
		running.Go(func() {
			for key := fmt.Sprint("load/", i); !stopped.Load(); time.Sleep(pause) {
				start := time.Now()
				if err := pair(p.b.Context(), key); err != nil {
					p.b.Errorf("a call failed: %v", err)
					return
				}
				longest[i] = max(longest[i], time.Since(start))
				pairs.Add(1)
			}
		})
	}
	p.await(done)
	stopped.Store(true)
	running.Wait()

	took := time.Since(began)
	return observed{took, slices.Max(longest), float64(pairs.Load()) / took.Seconds()}
}

// The pair runs without copying before and after, so that a drift of the machine cancels out.
func BenchmarkHistoryCopyRate(b *testing.B) {
	const callers, half = 32, 5 * time.Second
	p := startFullPair(b, nil)
	p.joinEmpty()
	p.await(isFull)
	before := p.loadUntil(callers, 0, after(half))

	p.standby.Stop()
	p.joinEmpty()
	p.await(hasBegun)
	copying := p.loadUntil(callers, 0, isFull)
	usualRate := (before.pairsPerSecond + p.loadUntil(callers, 0, after(half)).pairsPerSecond) / 2

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(copying.took.Seconds(), "s/copy")
	b.ReportMetric(copying.pairsPerSecond, "pairs/s")
	b.ReportMetric(usualRate, "usual-pairs/s")
	b.ReportMetric(copying.pairsPerSecond/usualRate, "ratio")
}

func BenchmarkHistoryCopyOnASlowLink(b *testing.B) {
	network, printed := clustertest.Isolated(b, "-test.run", "^$", "-test.bench", "^"+b.Name()+"$", "-test.benchtime", "1x")
	if network == nil {
		b.ReportMetric(0, "ns/op")
		b.Log(regexp.MustCompile(`longest pause.*`).FindString(printed))
		return
	}

	const callers, pause = 4, 10 * time.Millisecond
	p := startFullPair(b, network)
	network.Throttle(p.standby, "4mbit")
	p.joinEmpty()
	copying := p.loadUntil(callers, pause, isFull)
	p.await(after(2 * time.Second)) // The last pages arrive.
	usual := p.loadUntil(callers, pause, after(10*time.Second))
	if terms := strings.Count(p.active.Log()+p.standby.Log(), `"became-active"`); terms != 1 {
		b.Errorf("the active node changed %d times", terms-1)
	}
	b.Logf("longest pause: %.3f s during a copy of %.0f s, and %.3f s afterwards",
		copying.longestPause.Seconds(), copying.took.Seconds(), usual.longestPause.Seconds())
}

// It also reports how many cores the copy keeps busy on both nodes together.
func BenchmarkHistoryCopyMemory(b *testing.B) {
	p := startFullPair(b, nil)
	p.joinEmpty()
	p.await(hasBegun)
	began, used := time.Now(), p.processorTime()
	p.await(isFull)

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(float64(p.processorTime()-used)/float64(time.Since(began)), "cores")
	for name, node := range map[string]*clustertest.Node{"active": p.active, "standby": p.standby} {
		status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", node.Pid()))
		if err != nil {
			b.Fatal(err)
		}
		b.ReportMetric(numberAfter(b, "VmHWM:", string(status))/(1<<10), name+"-peak-MiB")
		p.get(node, "/debug/pprof/heap?gc=1") // The second collection empties the pools of buffers.
		b.ReportMetric(numberAfter(b, "# HeapAlloc =", p.get(node, "/debug/pprof/heap?gc=1&debug=1"))/(1<<20), name+"-heap-MiB")
	}
}

// processorTime returns how much both nodes have computed.
func (p *fullPair) processorTime() (used time.Duration) {
	for _, node := range p.cluster.Nodes {
		used += time.Duration(numberAfter(p.b, "\nprocess_cpu_seconds_total", p.get(node, "/metrics")) * float64(time.Second))
	}
	return used
}

func numberAfter(b *testing.B, label, text string) float64 {
	_, rest, _ := strings.Cut(text, label)
	number, err := strconv.ParseFloat(regexp.MustCompile(`[\d.]+`).FindString(rest), 64)
	if err != nil {
		b.Fatalf("%s: %v", label, err)
	}
	return number
}
