package replication_test

import (
	"context"
	"fmt"
	"io/fs"
	"log"
	"net/netip"

	"go.uber.org/zap"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/replication"
)

// A front end takes a lock for one of its callers, through the Go client.
func ExampleNode_Dialer() {
	ctx := context.Background()
	node := replication.NewNode()
	err := node.Start(ctx, replication.Settings{Options: replication.DefaultOptions(), Storage: emptyStorage{}, Log: zap.NewNop()})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Shutdown(ctx)

	caller := replication.Caller{Addr: netip.MustParseAddrPort("192.0.2.7:50000")}
	locks, err := client.New([]string{"in-process"}, client.WithDialer(node.Dialer(caller)))
	if err != nil {
		log.Fatal(err)
	}
	defer locks.Close(ctx)

	if _, err := locks.Acquire(ctx, "deploy"); err != nil {
		log.Fatal(err)
	}
	held, _, _ := node.Lock("deploy")
	fmt.Println("held from", held.Holder.Addr)
	// Output: held from 192.0.2.7:50000
}

// emptyStorage keeps nothing, which suits a node that never restarts.
type emptyStorage struct{}

func (emptyStorage) Store(context.Context, string, []byte) error  { return nil }
func (emptyStorage) Load(context.Context, string) ([]byte, error) { return nil, fs.ErrNotExist }
func (emptyStorage) Delete(context.Context, string) error         { return nil }
