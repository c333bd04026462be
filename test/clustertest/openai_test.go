package clustertest

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/caddylock/caddylock/test/poll"
	"github.com/caddylock/caddylock/test/ports"
)

// modelLimit is the limit in the README's example.
const modelLimit = 4

// modelServer answers chat completions when the test says so. Like a Flask handler, it works on after
// its caller has left, unless it streams.
type modelServer struct {
	t *testing.T
	// permits has a value for each answer that may end.
	permits chan struct{}

	mu             sync.Mutex
	running, total int
}

func (m *modelServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.count(1)
	defer m.count(-1)
	var request struct{ Stream bool }
	body, _ := io.ReadAll(r.Body) // A part of the body is not valid JSON.
	if err := json.Unmarshal(body, &request); err != nil {
		m.t.Errorf("the model server got %q: %v", body, err)
	}

	if !request.Stream {
		<-m.permits
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"choices": [{"message": {"content": "hello world"}}]}`)
		return
	}

	const chunk = `data: {"choices": [{"delta": {"content": %q}}]}` + "\n\n"
	w.Header().Set("Content-Type", "text/event-stream")
	_, _ = fmt.Fprintf(w, chunk, "hello")
	_ = http.NewResponseController(w).Flush()
	select {
	case <-m.permits:
		_, _ = fmt.Fprintf(w, chunk+"data: [DONE]\n\n", " world")
	case <-r.Context().Done():
	}
}

func (m *modelServer) count(change int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running += change
	m.total += max(change, 0)
	if change > 0 && m.running > modelLimit {
		m.t.Errorf("the model server has %d requests, want at most %d", m.running, modelLimit)
	}
}

func (m *modelServer) finish(answers int) {
	for range answers {
		m.permits <- struct{}{}
	}
}

// await waits until so many requests run, and so many have arrived since the test began.
func (m *modelServer) await(running, total int) {
	m.t.Helper()
	poll.UntilNil(m.t, func() error {
		m.mu.Lock()
		defer m.mu.Unlock()
		if m.running != running || m.total != total {
			return fmt.Errorf("%d of %d requests run, want %d of %d", m.running, m.total, running, total)
		}
		return nil
	})
}

// sdk steers testdata/openai_callers.py.
type sdk struct {
	t        *testing.T
	cmd      *exec.Cmd
	calls    io.Writer
	outcomes *bufio.Scanner
}

func startSDK(t *testing.T, addr string) *sdk {
	cmd := exec.Command("python3", "-c", readFile(t, "testdata/openai_callers.py"), "http://"+addr+"/v1")
	calls, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	outcomes, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	startProgram(t, t.TempDir(), cmd)

	s := &sdk{t, cmd, calls, bufio.NewScanner(outcomes)}
	s.expect(1, "ready")
	return s
}

func (s *sdk) call(times int, kind string) {
	if _, err := io.WriteString(s.calls, strings.Repeat(kind+"\n", times)); err != nil {
		s.t.Fatal(err)
	}
}

func (s *sdk) expect(times int, outcome string) {
	s.t.Helper()
	defer time.AfterFunc(Timeout, func() { _ = s.cmd.Process.Kill() }).Stop()
	for range times {
		if !s.outcomes.Scan() || s.outcomes.Text() != outcome {
			s.t.Fatalf("a call ended with %q, want %q", s.outcomes.Text(), outcome)
		}
	}
}

// startREADMEExample runs the README's site in front of a model server. It changes only the two addresses.
func startREADMEExample(t *testing.T) (*Node, *modelServer) {
	model := &modelServer{t: t, permits: make(chan struct{}, 100)}
	server := httptest.NewServer(model)
	t.Cleanup(server.Close)
	t.Cleanup(func() { close(model.permits) })

	example := regexp.MustCompile(`(?ms)^llm\.example\.com \{.*?^\}`).FindString(readFile(t, "../../README.md"))
	if !strings.Contains(example, "reverse_proxy llm:8000\n") {
		t.Fatalf("got the example %q from the README, want one with the back end llm:8000", example)
	}
	n := newNode(t, ports.Free(t))
	addresses := strings.NewReplacer("llm.example.com", "http://"+n.Addr, "llm:8000", server.Listener.Addr().String())
	n.Write(globalOptions(n, "default_bind 127.0.0.1") + addresses.Replace(example))
	n.Start()
	n.awaitStarted()
	return n, model
}

func TestThirdPartyOpenAISDKNeverOverloadsTheREADMEExample(t *testing.T) {
	needPrograms(t, "python3")
	n, model := startREADMEExample(t)
	node := func() *Node { return n }
	callers := startSDK(t, n.Addr)

	t.Log("Callers time out and retry, while the model works on their first requests.")
	callers.call(4, "impatient")
	callers.expect(4, "APITimeoutError")
	awaitKey(t, node, "gpu", 4, 0)
	model.finish(4)
	model.await(0, 4)

	t.Log("A stream ends with its caller.")
	callers.call(4, "glance")
	callers.expect(4, "hello")
	model.await(0, 8)
	awaitKey(t, node, "gpu", 0, 0)

	t.Log("Reloads harm neither streams nor waiters.")
	callers.call(4, "stream")
	model.await(4, 12)
	for reloads := 1; reloads <= 3; reloads++ {
		callers.call(2, "once")
		awaitKey(t, node, "gpu", 4, 2*reloads)
		n.load(readFile(t, n.Path("Caddyfile")))
	}
	model.finish(4)
	model.await(4, 16)
	model.finish(6)
	callers.expect(10, "hello world")

	t.Log("A stop waits for the running answers, for as long as a new caller takes to give up.")
	callers.call(2, "stream")
	callers.call(2, "once")
	model.await(4, 22)
	callers.call(4, "persistent")
	awaitKey(t, node, "gpu", 4, 4)
	n.Signal(syscall.SIGTERM)
	callers.call(1, "plain")
	callers.expect(1, "InternalServerError")
	model.finish(4)
	callers.expect(4, "hello world")
	n.AwaitExit()

	t.Log("After the start, the former waiters get all slots.")
	n.Start()
	model.await(4, 26)
	model.finish(4)
	callers.expect(4, "hello world")
	awaitKey(t, node, "gpu", 0, 0)
	if regexp.MustCompile("lease-(expired|lapsed)").MatchString(n.Log()) {
		t.Error("a slot stayed taken until its lease expired")
	}
}
