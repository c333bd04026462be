package session

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestBlockedPipeCallsEndWithTheirCause(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		end         func(near, far *PipeEnd)
		after       time.Duration
		read, write error
	}{
		"own close":       {func(near, _ *PipeEnd) { _ = near.Close() }, 0, net.ErrClosed, net.ErrClosed},
		"other end close": {func(_, far *PipeEnd) { _ = far.Close() }, 0, io.EOF, io.ErrClosedPipe},
		"past deadline": {
			func(near, _ *PipeEnd) { _ = near.SetDeadline(time.Unix(1, 0)) }, 0, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded,
		},
		"extended deadline": {func(near, _ *PipeEnd) {
			_ = near.SetDeadline(time.Now().Add(time.Second))
			synctest.Wait()
			_ = near.SetDeadline(time.Now().Add(time.Minute))
		}, time.Minute, os.ErrDeadlineExceeded, os.ErrDeadlineExceeded},
	} {
		synctest.Test(t, func(t *testing.T) {
			near, far := NewPipe(nil, nil)
			var calls sync.WaitGroup
			calls.Go(func() {
				if _, err := near.Read(make([]byte, 1)); !errors.Is(err, c.read) {
					t.Errorf("%s: Read returned %v, want %v", name, err, c.read)
				}
			})
			calls.Go(func() {
				if n, err := near.Write(make([]byte, PipeBytes+1)); n != PipeBytes || !errors.Is(err, c.write) {
					t.Errorf("%s: Write returned %d, %v; want %d, %v", name, n, err, PipeBytes, c.write)
				}
			})
			synctest.Wait()
			began := time.Now()
			c.end(near, far)
			if calls.Wait(); time.Since(began) != c.after {
				t.Errorf("%s: the calls ended after %s, want %s", name, time.Since(began), c.after)
			}
		})
	}
}

func TestPipeIsUsableAfterATimeout(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		near, far := NewPipe(nil, nil)
		_ = near.SetDeadline(time.Now().Add(time.Second))
		n, _ := near.Write(make([]byte, PipeBytes+1))
		_, _ = io.CopyN(io.Discard, far, int64(n))
		_ = near.SetDeadline(time.Time{})
		_, _ = near.Write([]byte("request"))
		_ = near.CloseWrite()
		request, _ := io.ReadAll(far)
		_, _ = far.Write([]byte("reply"))
		_ = far.Close()
		if reply, err := io.ReadAll(near); string(request) != "request" || string(reply) != "reply" || err != nil {
			t.Errorf("got %q and %q, %v; want the request and the reply", request, reply, err)
		}
	})
}

func TestConcurrentPipeWritesStayWhole(t *testing.T) {
	t.Parallel()
	const letters, size = "abcd", 2*PipeBytes + 1
	near, far := NewPipe(nil, nil)
	var writers sync.WaitGroup
	defer writers.Wait()
	for _, letter := range letters {
		writers.Go(func() { _, _ = io.WriteString(near, strings.Repeat(string(letter), size)) })
	}
	got := make([]byte, size)
	for i := range len(letters) {
		if _, err := io.ReadFull(far, got); err != nil || bytes.Count(got, got[:1]) != size {
			t.Errorf("write %d is mixed with another one; error %v", i, err)
		}
	}
	if kept := far.in.data.Cap(); kept > maxIdlePipeBytes {
		t.Errorf("the empty pipe keeps %d bytes, want at most %d", kept, maxIdlePipeBytes)
	}
}
