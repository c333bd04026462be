package fence_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/caddylock/caddylock/client/fence"
)

// Memory guards the state of one process against callers with stale tokens.
func ExampleMemory() {
	var guard fence.Memory
	balance := 100
	withdraw := func(token uint64, amount int) error {
		return guard.Do("account/7", token, func() error {
			balance -= amount
			return nil
		})
	}

	fmt.Println(withdraw(33, 10)) // the first holder
	fmt.Println(withdraw(34, 20)) // the next holder, after the first lease expired
	fmt.Println(withdraw(33, 10)) // the first holder resumes
	fmt.Println(balance)
	// Output:
	// <nil>
	// <nil>
	// stale fencing token 33 for "account/7": it has seen 34
	// 70
}

// Readers do not reject each other, but a writer rejects the readers before it.
func ExampleMemory_DoShared() {
	var guard fence.Memory
	work := func() error { return nil }

	fmt.Println(guard.DoShared("doc", 35, work)) // a reader
	fmt.Println(guard.DoShared("doc", 34, work)) // an earlier reader: admitted
	fmt.Println(guard.Do("doc", 33, work))       // a former writer: stale
	fmt.Println(guard.Do("doc", 36, work))       // the next writer
	fmt.Println(guard.DoShared("doc", 35, work)) // a former reader: stale
	// Output:
	// <nil>
	// <nil>
	// stale fencing token 33 for "doc": it has seen 35
	// <nil>
	// stale fencing token 35 for "doc": it has seen 36
}

// Handler guards a service whose callers lock an order before they write it. A real caller passes
// lock.Token() to SetHeader.
func ExampleHandler() {
	var guard fence.Memory
	order := "new"
	write := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		order = string(body)
	})
	mux := http.NewServeMux()
	mux.Handle("PUT /orders/{id}", fence.Handler(&guard, func(r *http.Request) string {
		return "orders/" + r.PathValue("id")
	}, write))

	put := func(token uint64, status string) {
		request := httptest.NewRequest(http.MethodPut, "/orders/42", strings.NewReader(status))
		fence.SetHeader(request.Header, token)
		response := httptest.NewRecorder()
		mux.ServeHTTP(response, request)
		fmt.Printf("%d %q\n", response.Code, response.Body)
	}
	put(33, "paid")
	put(34, "shipped")
	put(33, "cancelled")
	fmt.Println(order)
	// Output:
	// 200 ""
	// 200 ""
	// 412 "stale fencing token: the lock has passed to a later holder\n"
	// shipped
}

// SQL guards a database row. Create the token table first, with the statement from Schema.
func ExampleSQL() {
	guard, err := fence.NewSQL(fence.SQLConfig{Dialect: fence.Postgres})
	if err != nil {
		panic(err)
	}

	ship := func(ctx context.Context, db *sql.DB, order string, token uint64) error {
		return guard.Do(ctx, db, "orders/"+order, token, func(tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, "UPDATE orders SET status = 'shipped' WHERE id = $1", order)
			return err
		})
	}

	handle := func(ctx context.Context, db *sql.DB, token uint64) {
		err := ship(ctx, db, "42", token)
		if errors.Is(err, fence.ErrStale) {
			fmt.Println("the lock has a new holder: stop")
		}
	}
	_ = handle
}
