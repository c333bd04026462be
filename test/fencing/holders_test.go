//go:build linux

package fencing

import (
	"bufio"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"testing"

	"github.com/caddylock/caddylock/client/fence"
)

// The kinds of a token.
const (
	exclusive = "exclusive"
	shared    = "shared"
)

// holder makes guarded transactions, one at a time. Its methods return the answers of doc.go.
type holder interface {
	begin(kind, resource string, token uint64) string
	write() string
}

// use makes one whole transaction.
func use(h holder, kind, resource string, token uint64) string {
	if answer := h.begin(kind, resource, token); answer != "admitted" {
		return answer
	}
	return h.write()
}

func stale(greatest uint64) string { return fmt.Sprint("stale ", greatest) }

// program is a holder in another language.
type program struct {
	commands io.Writer
	answers  *bufio.Scanner
}

func startProgram(t *testing.T, command []string) *program {
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Stderr = t.Output()
	stdin, err := cmd.StdinPipe()
	must(t, err)
	stdout, err := cmd.StdoutPipe()
	must(t, err)
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() })
	return &program{stdin, bufio.NewScanner(stdout)}
}

func (p *program) begin(kind, resource string, token uint64) string {
	return p.ask(fmt.Sprintf("%s\t%s\t%d", kind, resource, token))
}

func (p *program) write() string { return p.ask("write") }

func (p *program) ship(order string, token uint64) string { return p.begin("ship", order, token) }

func (p *program) ask(command string) string {
	if _, err := fmt.Fprintln(p.commands, command); err != nil || !p.answers.Scan() {
		return "the holder has ended"
	}
	return p.answers.Text()
}

// goHolder is the holder in Go.
type goHolder struct {
	t      *testing.T
	guard  *fence.SQL
	db     *sql.DB
	tx     *sql.Tx
	insert string
}

func (g *goHolder) begin(kind, resource string, token uint64) string {
	check := g.guard.Check
	if kind == shared {
		check = g.guard.CheckShared
	}
	tx, err := g.db.BeginTx(g.t.Context(), nil)
	if err != nil {
		return err.Error()
	}
	if err := check(g.t.Context(), tx, resource, token); err != nil {
		_ = tx.Rollback()
		return describe(err)
	}
	g.tx, g.insert = tx, fmt.Sprintf("INSERT INTO writes (kind, token) VALUES ('%s', %d)", kind, token)
	return "admitted"
}

func (g *goHolder) write() string {
	_, err := g.tx.Exec(g.insert)
	if err := errors.Join(err, g.tx.Commit()); err != nil {
		return err.Error()
	}
	return "done"
}

func describe(err error) string {
	if rejected, ok := errors.AsType[*fence.StaleError](err); ok {
		return stale(rejected.Greatest)
	}
	return err.Error()
}
