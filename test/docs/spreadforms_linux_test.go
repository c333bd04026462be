package docs

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/test/effort"
	"github.com/caddylock/caddylock/test/languages"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

// A spreadForm is the work that the guide prints for one language.
type spreadForm struct {
	// language is the client's directory. It is empty for Go.
	language string
	// printed is a part of the form's code block, and program the file of testdata/relays that runs it.
	printed, program string
	// script starts the program, and must be followed by its argument.
	script string
}

var spreadForms = map[string]spreadForm{
	"go":         {"", "election.NewSpread", "main.go.txt", "exec ./relay"},
	"python":     {"python", "import Spread", "threads.py", `PYTHONPATH="$CLIENT/src" exec "$PROGRAM" threads.py`},
	"asyncio":    {"python", "async def relay", "tasks.py", `PYTHONPATH="$CLIENT/src" exec "$PROGRAM" tasks.py`},
	"typescript": {"typescript", "new Spread", "main.mjs", `mkdir node_modules; ln -s "$CLIENT" node_modules/caddylock; exec "$PROGRAM" main.mjs`},
	"java":       {"java", "Spread.of", "Main.java", `exec "$PROGRAM" -XX:TieredStopAtLevel=1 -XX:+UseSerialGC -cp "$JAR" Main.java`},
}

// The outbox holds each batch at its second message until the event has happened, so no verdict depends on
// a speed. Only the replica that is cut off has a short lease.
func TestSpreadFormsFinishABatchAtAHandoverAndStopWithinItAtALoss(t *testing.T) {
	effort.SkipIfQuick(t)
	t.Parallel()
	for name, form := range spreadForms {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			outbox := newOutbox(t)
			relay := form.start(t, outbox)
			server := testnode.Listen(t, testnode.Start(t, nil))
			start := "start " + server + " 600"

			relay.enter(start)
			for _, handover := range []string{start, "stop", "stop"} {
				outbox.beginBatches()
				relay.enter(handover)
				outbox.awaitEndOfTerms(1)
				outbox.finishBatches()
				if repeated := outbox.repeated(); len(repeated) > 0 {
					t.Fatalf("a handover has repeated the messages %q", repeated)
				}
			}

			// One shard is lost during its handover, and the other during its term.
			cable := newCable(t, server)
			relay.enter("start " + cable.Addr().String() + " 3")
			outbox.beginBatches()
			relay.enter(start)
			outbox.awaitEndOfTerms(1)
			cable.isCut.Store(true)
			outbox.awaitAllMarked() // The successor has repeated both batches.
			outbox.awaitEndOfTerms(2)
			outbox.finishBatches()
		})
	}
}

// start runs the form as it is printed.
func (f spreadForm) start(t *testing.T, outbox *outbox) *process {
	t.Helper()
	r := newReader(t)
	program := readFile(t, repository, "test/docs/testdata/relays/"+f.program)
	file := strings.TrimSuffix(f.program, ".txt")
	r.save(file, regexp.MustCompile(`(?m)^.* FORM$`).ReplaceAllLiteralString(program, r.block(spreadPage, f.printed)))

	if f.language == "" {
		build := exec.CommandContext(t.Context(), "go", "build", "-ldflags=-s -w", "-o", filepath.Join(r.home, "relay"), filepath.Join(r.home, file))
		if out, err := build.CombinedOutput(); err != nil {
			t.Fatalf("building the form: %v\n%s", err, out)
		}
	} else {
		dir, err := filepath.Abs("../../client/" + f.language)
		must(t, err)
		jar := regexp.MustCompile(`[^\t]*\.jar`).FindString(languages.Check(t, dir, "driver"))
		interpreters := map[string]string{"python": cmp.Or(os.Getenv("PYTHON"), "python3"), "typescript": "node", "java": "java"}
		interpreter, err := exec.LookPath(interpreters[f.language])
		must(t, err)
		r.env = append(r.env, "CLIENT="+dir, "JAR="+jar, "PROGRAM="+interpreter)
	}

	relay := r.start(f.script + " " + outbox.addr)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the program printed:\n%s", relay.printed())
		}
	})
	return relay
}

// A cable leads to a server. Once it is cut, it drops all data, and neither side is told.
type cable struct {
	net.Listener
	isCut atomic.Bool
}

func newCable(t *testing.T, server string) *cable {
	t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { _ = listener.Close() })
	c := &cable{Listener: listener}
	go nodetest.Forward(c, server, 0)
	return c
}

func (c *cable) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	return cableEnd{conn, c}, err
}

type cableEnd struct {
	net.Conn
	cable *cable
}

func (e cableEnd) Read(data []byte) (int, error) {
	for {
		if n, err := e.Conn.Read(data); err != nil || !e.cable.isCut.Load() {
			return n, err
		}
	}
}

func (e cableEnd) Write(data []byte) (int, error) {
	if e.cable.isCut.Load() {
		return len(data), nil
	}
	return e.Conn.Write(data)
}
