package sqltest

import (
	"context"
	"database/sql"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/client/fence"
)

const (
	guide     = "../../../docs/use/fencing.md"
	reference = "../../../docs/reference/fencing.md"
)

// words returns a text with one space in place of each run of white space.
func words(text string) string { return strings.Join(strings.Fields(text), " ") }

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// codeBlocks returns the words of a page's first blocks in a language.
func codeBlocks(t *testing.T, page, language string, want int) (blocks []string) {
	t.Helper()
	for _, match := range regexp.MustCompile("(?s)```"+language+"\n(.*?)```").FindAllStringSubmatch(readFile(t, page), want) {
		blocks = append(blocks, words(match[1]))
	}
	if len(blocks) != want {
		t.Fatalf("%s has %d blocks of %s, want %d", page, len(blocks), language, want)
	}
	return blocks
}

// recorder is a transaction that notes its statements, and answers every query with the token 33.
type recorder struct {
	db     *sql.DB
	script string
}

func (r *recorder) ExecContext(_ context.Context, query string, _ ...any) (sql.Result, error) {
	r.script += query + ";\n"
	return nil, nil
}

func (r *recorder) QueryRowContext(ctx context.Context, query string, _ ...any) *sql.Row {
	r.script += query + ";\n"
	return r.db.QueryRowContext(ctx, "SELECT 33")
}

func TestManualHasTheStatementsOfTheGuard(t *testing.T) {
	t.Parallel()
	db := newDatabase(t, fence.SQLConfig{Dialect: fence.SQLite}).db
	blocks := codeBlocks(t, reference, "sql", 3)
	for i, dialect := range []fence.Dialect{fence.Postgres, fence.MySQL, fence.SQLite} {
		guard, err := fence.NewSQL(fence.SQLConfig{Dialect: dialect})
		if err != nil {
			t.Fatal(err)
		}
		tx := &recorder{db: db, script: guard.Schema() + ";\n"}
		if err := guard.Check(t.Context(), tx, "a", 33); err != nil || words(tx.script) != blocks[i] {
			t.Errorf("the guard ran (error: %v)\n%s\nbut the manual has\n%s", err, words(tx.script), blocks[i])
		}
	}
}

// test/fencing runs these programs against real databases.
func TestManualHasTheCodeOfTheHolders(t *testing.T) {
	t.Parallel()
	expectCode(t, guide, map[string][]string{"python": {"ship.py"}, "java": {"Holder.java"}})
	expectCode(t, "../../../docs/use/transactions.md", map[string][]string{"python": {"django_site.py"}, "java": {"Locking.java", "Counters.java"}})
}

// expectCode checks that the files of each language contain the page's first blocks in that language, one each.
func expectCode(t *testing.T, page string, files map[string][]string) {
	t.Helper()
	for language, names := range files {
		for i, block := range codeBlocks(t, page, language, len(names)) {
			path := "../../../test/fencing/holders/" + names[i]
			if !strings.Contains(words(readFile(t, path)), block) {
				t.Errorf("%s does not contain the manual's block of %s", path, language)
			}
		}
	}
}
