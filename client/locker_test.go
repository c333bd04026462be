package client_test

import (
	"context"
	"fmt"

	"github.com/caddylock/caddylock/client"
)

// fakeLocker grants every key with one token.
type fakeLocker struct{ token uint64 }

func (f fakeLocker) Do(ctx context.Context, key string, fn func(context.Context) error, _ ...client.LockOption) error {
	return fn(client.ContextWithToken(ctx, key, f.token))
}

func ExampleLocker() {
	var locks client.Locker = fakeLocker{token: 7}
	_ = locks.Do(context.Background(), "report", func(ctx context.Context) error {
		fmt.Println(client.TokenFrom(ctx), client.TokenFor(ctx, "report"))
		return nil
	})
	// Output: 7 7
}
