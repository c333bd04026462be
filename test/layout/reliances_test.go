package layout

import (
	"bufio"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/test/sources"
)

// relianceMark begins the comment that explains a reliance.
const relianceMark = "// Reliance:"

var (
	// reliance matches the usual ways to depend on what no API promises.
	reliance = regexp.MustCompile(`unsafe\.Pointer|go:linkname|RawSyscall|runtime\.(Stack|Callers)\(|FieldByName\("[a-z]|Contains\(\w+\.Error\(\)`)
	testCode = regexp.MustCompile(`_test\.go$|^test/|/(sim|hosttest)/`)
)

func readText(t *testing.T, path ...string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(path...))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestReliancesOnInternalsAreExplained(t *testing.T) {
	t.Parallel()
	err := sources.Walk(os.DirFS(repository), func(file string) error {
		if !strings.HasSuffix(file, ".go") || testCode.MatchString(file) {
			return nil
		}
		text := readText(t, repository, file)
		found := reliance.FindString(text)
		if found != "" && !strings.Contains(text, relianceMark) {
			t.Errorf("%s uses %s; do without it, or add a comment %q with the reason and a test", file, found, relianceMark)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// runtimeSource returns a file of Go's runtime. The tests read their constants there, because a measurement
// would depend on the machine's load.
func runtimeSource(t *testing.T, file string) string {
	t.Helper()
	root, err := exec.CommandContext(t.Context(), "go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	return readText(t, strings.TrimSpace(string(root)), "src", "runtime", file)
}

func TestRuntimePreemptsAfterTenMilliseconds(t *testing.T) {
	t.Parallel()
	if !strings.Contains(runtimeSource(t, "proc.go"), "forcePreemptNS = 10 * 1000 * 1000") {
		t.Error("Go's time slice has changed; check that yieldAfter in internal/eventloop is still shorter")
	}
}

func TestHeapReservesAddressesInStepsOf64MiB(t *testing.T) {
	t.Parallel()
	if !strings.Contains(runtimeSource(t, "malloc.go"), "logHeapArenaBytes = (6+20)*") {
		t.Error("the size of Go's arenas has changed; check arenaBytes in caddymodule/internal/limits")
	}
}

func TestPackageHTTPCallsALockReplyMalformed(t *testing.T) {
	t.Parallel()
	_, err := http.ReadResponse(bufio.NewReader(strings.NewReader("E unknown request\n")), nil)
	if err == nil || !strings.Contains(err.Error(), "malformed HTTP") {
		t.Errorf("got %v, want the text that client/cmd/operator looks for", err)
	}
}
