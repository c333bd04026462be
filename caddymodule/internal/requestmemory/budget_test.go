package requestmemory

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/caddylock/caddylock/replication"
	"github.com/caddylock/caddylock/test/nodetest"
	"github.com/caddylock/caddylock/test/testnode"
)

func wantTake(t *testing.T, b *Budget, n int64, want error) {
	t.Helper()
	if err := b.Take(n); !errors.Is(err, want) {
		t.Fatalf("taking %d bytes: got %v, want %v", n, err, want)
	}
}

func TestRefusedBytesAreNotCounted(t *testing.T) {
	b := NewBudget(400)
	wantTake(t, b, 200, nil)
	wantTake(t, b, 101, ErrFull)
	wantTake(t, b, 100, nil)
	b.Return(300)
	wantTake(t, b, 300, nil)
}

func TestBudgetWithoutALimitRefusesNothing(t *testing.T) {
	b := NewBudget(0)
	wantTake(t, b, 1<<50, nil)
	b.ShareWith(replication.NewNode())
	wantTake(t, b, 1<<50, nil)
}

func TestRequestsAndLocksShareOneBudget(t *testing.T) {
	const limit = 4 << 20
	node := testnode.Start(t, func(s *replication.Settings) { s.Options.Memory = limit })
	b := NewBudget(0)
	wantTake(t, b, limit/2, nil) // These requests are older than the node.
	b.ShareWith(node)
	wantTake(t, b, limit/4, nil)
	wantTake(t, b, 1, ErrFull)

	caller := nodetest.NewCaller(t, node.Connect(replication.Caller{}))
	for i := 0; ; i++ {
		reply := caller.Call(fmt.Sprintf("A 60 try %01000d", i))
		if !strings.HasPrefix(reply, "A ") {
			break
		}
	}
	if locks := node.Memory().Locks; locks < limit/8 || locks > limit/3 {
		t.Errorf("the locks took %d bytes, want about a quarter of %d", locks, limit)
	}

	b.Return(limit / 4)
	wantTake(t, b, limit/4, ErrFull)

	b.ShareWith(nil)
	if left := node.Memory().FrontEnds; left != 0 {
		t.Errorf("the node still counts %d bytes of requests", left)
	}
}

func TestEstimateIncludesHeadersAndURL(t *testing.T) {
	long := strings.Repeat("x", 400_000)
	r := httptest.NewRequestWithContext(t.Context(), "GET", "/"+long, nil)
	r.Header.Set("Cookie", long)
	if got := Of(r); got < 800_000 {
		t.Errorf("got %d bytes, want at least the request's text", got)
	}
}
