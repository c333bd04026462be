package requestlock

import (
	"context"
	"errors"
	"io"
	"net/http/httptest"
	"testing"
	"testing/synctest"

	"github.com/caddylock/caddylock/caddymodule/internal/requestmemory"
	"github.com/caddylock/caddylock/replication"
)

// blanks is an endless body. It leaves its reader's memory untouched, so large uploads are cheap.
type blanks struct{}

func (blanks) Read(p []byte) (int, error) { return len(p), nil }

func TestSmallUploadsMayExceedTheirCallersShareALittle(t *testing.T) {
	requestmemory.Process().ShareWith(replication.NewNode()) // It has no limit, whatever memory the machine has.
	defer requestmemory.Process().ShareWith(nil)

	const mib = 1.048576
	type uploads struct {
		caller           string
		megabytes        float64
		sent, wantToWait int
	}
	for name, all := range map[string][]uploads{
		"small after large":              {{"a", 100, 2, 2}, {"a", 5, 4, 4}, {"b", 40, 1, 1}},
		"large after small":              {{"a", 5, 4, 4}, {"a", 90, 2, 2}},
		"medium ones leave a quarter":    {{"a", 10, 21, 20}, {"b", 67, 1, 1}},
		"large ones leave a quarter":     {{"a", 20, 11, 10}, {"b", 67, 1, 1}},
		"small ones leave a sixth":       {{"a", 100, 2, 2}, {"a", 5, 11, 4}, {"b", 44, 1, 1}, {"c", 5, 1, 0}},
		"small after a full share":       {{"a", 192 * mib, 1, 1}, {"a", 5 * mib, 4, 4}, {"b", 30 * mib, 1, 1}},
		"medium after large":             {{"a", 90 * mib, 2, 2}, {"a", 9 * mib, 6, 1}, {"b", 30 * mib, 1, 1}},
		"only a lone body exceeds share": {{"a", 10, 20, 20}, {"a", 60, 1, 0}, {"b", 60, 1, 1}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := newRig(t).limiter("k", func(s *Settings) { s.MaxBody, s.MaxBuffered = Share(256<<20), 256<<20 })
				t.Cleanup(func() {
					if u := l.usage; u.buffered != 0 || len(u.bufferedBy) != 0 {
						t.Errorf("%d bytes are still counted, in the shares %v", u.buffered, u.bufferedBy)
					}
				})
				for _, u := range all {
					for i := range u.sent {
						announced := i%2 == 0
						if got := canBuffer(t, l, u.caller, int64(u.megabytes*1e6), announced); got != (i < u.wantToWait) {
							t.Errorf("upload %d of %+v can wait: %t", i+1, u, got)
						}
					}
				}
			})
		})
	}
}

// canBuffer reports whether a body finds room. If so, it counts until the test ends.
func canBuffer(t *testing.T, l *Limiter, caller string, size int64, announced bool) bool {
	r := httptest.NewRequest("POST", "/", io.LimitReader(blanks{}, size))
	if announced {
		r.ContentLength = size
	}
	b := newBodyBuffer(&visit{ctx: t.Context()}, l, caller, r)
	t.Cleanup(b.settle)
	<-b.filled
	b.chunks = nil

	if errors.Is(context.Cause(b.ctx), errBuffersFull) {
		b.settle()
	}
	return b.ctx.Err() == nil
}
