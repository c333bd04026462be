//go:build linux

package fencing

import (
	"fmt"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/caddylock/caddylock/client/fence"
)

// base makes tokens as long as real ones. A float64 cannot tell the tokens above it apart.
const base = 1_800_000_000_000_000_000

// lockedOut matches the errors of the three databases for a row that another transaction has locked.
var lockedOut = regexp.MustCompile(`lock timeout|Lock wait timeout|database is locked`)

// suite is a database with its holders.
type suite struct {
	*database
	guard   *fence.SQL
	holders map[string]holder
}

func TestPostgres(t *testing.T) {
	s := testDatabase(t, startPostgres(t))
	t.Run("the manual's examples reject a stale token", s.testExamples)
	t.Run("the manual's script and Python's example fence each other", s.testScript)
	t.Run("the JDBC guard reports a transaction that its work has aborted", s.testAbortedInJDBC)
	t.Run("a lock outside the transaction loses no increment", s.testFrameworks)
}

func TestMariaDB(t *testing.T) { testDatabase(t, startMariaDB(t)) }

func TestSQLite(t *testing.T) { testDatabase(t, startSQLite(t)) }

func testDatabase(t *testing.T, d *database) *suite {
	guard, err := fence.NewSQL(fence.SQLConfig{Dialect: d.dialect})
	must(t, err)
	execute(t, d.db, guard.Schema())
	execute(t, d.db, "CREATE TABLE writes (number "+d.serial+" PRIMARY KEY, kind VARCHAR(9), token BIGINT)")
	s := &suite{d, guard, map[string]holder{"go": &goHolder{t: t, guard: guard, db: d.db}}}
	for name, command := range d.programs {
		s.holders[name] = startProgram(t, command)
	}
	t.Run("any two holders apply the rules to each other", s.testPairs)
	t.Run("names compare byte by byte", s.testNames)
	t.Run("a check locks the row until the commit", s.testRowLock)
	t.Run("only shared holders overtake each other", s.testConcurrently)
	return s
}

func expect(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %q, want %q", what, got, want)
	}
}

// story is played by two holders in turns. greatest is the token that rejects a step, or 0.
var story = []struct {
	kind            string
	token, greatest uint64
}{
	{exclusive, 33, 0},
	{exclusive, 33, 0},
	{exclusive, 32, 33},
	{shared, 32, 33},
	{shared, 36, 0},
	{shared, 35, 0},
	{exclusive, 34, 36},
	{shared, 32, 33},
	{exclusive, 37, 0},
	{shared, 36, 37},
	{shared, 39, 0},
	{exclusive, 37, 39},
	{shared, 38, 0},
	{shared, 36, 37},
	{exclusive, 40, 0},
	{exclusive, 37, 40},
}

func (s *suite) testPairs(t *testing.T) {
	for first := range s.holders {
		for second := range s.holders {
			s.playStory(t, "größe/😀/"+first+"/"+second, first, second)
		}
	}
}

func (s *suite) playStory(t *testing.T, resource string, names ...string) {
	for i, step := range story {
		name, want := names[i%len(names)], "done"
		if step.greatest != 0 {
			want = stale(base + step.greatest)
		}
		got := use(s.holders[name], step.kind, resource, base+step.token)
		expect(t, fmt.Sprintf("%s, step %d by %s", resource, i, name), got, want)
	}
}

func (s *suite) testNames(t *testing.T) {
	for name, h := range s.holders {
		longest := strings.Repeat("x", fence.MaxResourceBytes-len(name))
		for i, suffix := range []string{"a", "A", "a ", "ä", "a\u0308", "%s", "?", "$1", "'", `\`, longest} {
			token := fence.MaxToken - uint64(i)
			expect(t, name+suffix, use(h, exclusive, name+suffix, token), "done")
			expect(t, name+suffix+" by go", use(s.holders["go"], exclusive, name+suffix, base), stale(token))
		}
	}
}

// The second round changes no row, because the token is already stored.
func (s *suite) testRowLock(t *testing.T) {
	rival := &goHolder{t: t, guard: s.guard, db: s.impatient}
	for name, h := range s.holders {
		for _, kind := range []string{exclusive, exclusive, shared, shared} {
			resource := kind + "/" + name
			expect(t, resource, h.begin(kind, resource, base+1), "admitted")
			if got := use(rival, exclusive, resource, base+2); !lockedOut.MatchString(got) {
				t.Errorf("%s: the rival got %q, want a timeout for the row's lock", resource, got)
			}
			expect(t, resource, h.write(), "done")
			expect(t, resource+" by the rival", use(rival, exclusive, resource, base), stale(base+1))
		}
	}
}

// Each holder keeps taking the next token, as if its lease had expired. A write gets its number
// while its transaction has the row, so the numbers are in the order of the commits.
func (s *suite) testConcurrently(t *testing.T) {
	const tokensEach = 100
	execute(t, s.db, "DELETE FROM writes")
	var all sync.WaitGroup
	var granted, admitted atomic.Uint64
	for name, h := range s.holders {
		all.Go(func() {
			for range tokensEach {
				admitted.Add(writeTwice(t, name, h, base+granted.Add(1)))
			}
		})
	}
	all.Wait()
	late := s.queryInt(t, `SELECT count(*) FROM writes AS late JOIN writes AS earlier
ON late.number > earlier.number AND late.token < earlier.token AND 'exclusive' IN (late.kind, earlier.kind)`)
	if writes := s.queryInt(t, "SELECT count(*) FROM writes"); late != 0 || writes != int(admitted.Load()) {
		t.Errorf("got %d pairs in the wrong order and %d writes, want 0 and %d", late, writes, admitted.Load())
	}
	expect(t, "the first token", use(s.holders["go"], exclusive, "contended", base), stale(base+granted.Load()))
}

// writeTwice returns the number of admitted writes. Every third token is exclusive.
func writeTwice(t *testing.T, name string, h holder, token uint64) (admitted uint64) {
	for range 2 {
		switch answer := use(h, []string{exclusive, shared, shared}[token%3], "contended", token); {
		case answer == "done":
			admitted++
		case !strings.HasPrefix(answer, "stale "):
			t.Errorf("%s with token %d: %s", name, token, answer)
		}
	}
	return admitted
}

// createOrders creates the table of the manual's examples, until the test ends.
func (s *suite) createOrders(t *testing.T, idType string) {
	execute(t, s.db, "CREATE TABLE orders (id "+idType+" PRIMARY KEY, status TEXT)")
	t.Cleanup(func() { execute(t, s.db, "DROP TABLE orders") })
}

func (s *suite) testExamples(t *testing.T) {
	s.createOrders(t, "TEXT")
	for _, name := range []string{"psycopg", "java", "pg"} {
		example, resource := s.holders[name].(*program), "orders/"+name
		shipped := func() string {
			return fmt.Sprint(s.queryInt(t, "SELECT count(*) FROM orders WHERE status = 'shipped' AND id = '"+name+"'"))
		}
		execute(t, s.db, "INSERT INTO orders VALUES ('"+name+"', 'paid')")
		expect(t, resource+" by go", use(s.holders["go"], exclusive, resource, base+34), "done")
		expect(t, resource, example.ship(name, base+33), stale(base+34))
		expect(t, resource+" shipped", shipped(), "0")
		expect(t, resource, example.ship(name, base+35), "done")
		expect(t, resource+" shipped", shipped(), "1")
		expect(t, resource+" by go", use(s.holders["go"], exclusive, resource, base+34), stale(base+35))
	}
}
