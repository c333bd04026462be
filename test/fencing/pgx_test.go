//go:build linux

package fencing

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/fence"
)

// fenced is the recipe of docs/use/fencing.md.
func fenced(ctx context.Context, pool *pgxpool.Pool, resource string, token uint64, work func(pgx.Tx) error) error {
	if token == 0 { // TokenFrom returns 0 outside a lock.
		return fence.ErrBadToken
	}
	return pgx.BeginFunc(ctx, pool, func(tx pgx.Tx) error {
		var greatest uint64
		err := tx.QueryRow(ctx, `INSERT INTO fencing_tokens AS kept (resource_name, token) VALUES ($1, $2)
			ON CONFLICT (resource_name) DO UPDATE SET token = GREATEST(kept.token, excluded.token)
			RETURNING token`, resource, token).Scan(&greatest)
		if err != nil {
			return err
		}
		if greatest > token {
			return &fence.StaleError{Resource: resource, Token: token, Greatest: greatest}
		}
		return work(tx)
	})
}

func TestPostgresThroughPgx(t *testing.T) {
	d, ctx := startPostgres(t), t.Context()
	guard, err := fence.NewSQL(fence.SQLConfig{Dialect: fence.Postgres})
	must(t, err)
	execute(t, d.db, guard.Schema())
	execute(t, d.db, "CREATE TABLE shipments (resource TEXT)")
	pool, err := pgxpool.New(ctx, "postgresql://test@"+d.addr+"/postgres?sslmode=disable")
	must(t, err)
	defer pool.Close()

	ship := func(resource string, token uint64, result error) error {
		return fenced(ctx, pool, resource, token, func(tx pgx.Tx) error {
			_, err := tx.Exec(ctx, "INSERT INTO shipments VALUES ($1)", resource)
			return errors.Join(err, result)
		})
	}
	expectShipped := func(t *testing.T, resource, want string) {
		t.Helper()
		expect(t, "shipments", fmt.Sprint(d.queryInt(t, "SELECT count(*) FROM shipments WHERE resource = '"+resource+"'")), want)
	}
	wantError := func(t *testing.T, got, want error) {
		t.Helper()
		if !errors.Is(got, want) {
			t.Errorf("got %v, want %v", got, want)
		}
	}

	t.Run("the recipe and the guard fence each other", func(t *testing.T) {
		must(t, guard.Do(ctx, d.db, "a", base+34, doNothing))
		wantError(t, ship("a", base+33, nil), fence.ErrStale)
		expectShipped(t, "a", "0")
		must(t, ship("a", base+34, nil))
		must(t, ship("a", base+35, nil))
		expectShipped(t, "a", "2")
		wantError(t, guard.Do(ctx, d.db, "a", base+34, doNothing), fence.ErrStale)
	})

	t.Run("a caller without a lock cannot write to a new resource", func(t *testing.T) {
		wantError(t, ship("b", client.TokenFrom(ctx), nil), fence.ErrBadToken)
		if ship("b", fence.MaxToken+1, nil) == nil {
			t.Error("a token above the greatest was admitted")
		}
		expectShipped(t, "b", "0")
	})

	t.Run("failed work is rolled back with its token", func(t *testing.T) {
		errFailed := errors.New("failed")
		wantError(t, ship("c", base+35, errFailed), errFailed)
		expectShipped(t, "c", "0")
		must(t, ship("c", base+34, nil))
	})

	t.Run("the row stays locked during the work", func(t *testing.T) {
		must(t, ship("d", base+34, nil))
		must(t, fenced(ctx, pool, "d", base+34, func(pgx.Tx) error {
			if err := guard.Do(ctx, d.impatient, "d", base+35, doNothing); err == nil || !lockedOut.MatchString(err.Error()) {
				t.Errorf("the next holder got %v, want a locked row", err)
			}
			return nil
		}))
	})
}

func doNothing(*sql.Tx) error { return nil }
