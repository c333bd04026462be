package httplock

import (
	"context"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"github.com/caddylock/caddylock/test/poll"
)

// stubbornService works on each call until the test ends it, whatever its deadline.
type stubbornService struct {
	health.UnimplementedHealthServer
	calls chan grpcCall
	ended <-chan struct{}
}

type grpcCall struct {
	ctx    context.Context
	finish chan struct{}
}

func (s *stubbornService) Check(ctx context.Context, _ *health.HealthCheckRequest) (*health.HealthCheckResponse, error) {
	call := grpcCall{ctx, make(chan struct{})}
	s.calls <- call
	select {
	case <-call.finish:
	case <-s.ended:
	}
	return new(health.HealthCheckResponse), nil
}

// loadGRPC puts a directive in front of a gRPC server. call sends a call with a deadline.
func (l *lab) loadGRPC(directive, proxyOptions string) (calls chan grpcCall, call func(time.Duration) <-chan error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	l.must(err)
	service := &stubbornService{calls: make(chan grpcCall, 10), ended: l.t.Context().Done()}
	server := grpc.NewServer()
	health.RegisterHealthServer(server, service)
	go func() { _ = server.Serve(listener) }()
	l.t.Cleanup(server.Stop)
	l.must(l.loadSite("http://" + l.addr + " {;" + directive + ";reverse_proxy h2c://" + listener.Addr().String() + " {;" + proxyOptions + ";};}"))

	conn, err := grpc.NewClient("passthrough:///"+l.addr, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
	l.must(err)
	l.t.Cleanup(func() { _ = conn.Close() })
	return service.calls, func(timeout time.Duration) <-chan error {
		result := make(chan error, 1)
		go func() {
			ctx, cancel := context.WithTimeout(l.t.Context(), timeout)
			defer cancel()
			_, err := health.NewHealthClient(conn).Check(ctx, new(health.HealthCheckRequest))
			result <- err
		}()
		return result
	}
}

func TestGRPCCallKeepsItsSlotBeyondItsDeadline(t *testing.T) {
	for directive, proxyOptions := range map[string]string{"lock k": "", "lock k {;per_upstream;}": "lb_policy lock"} {
		t.Run(directive, func(t *testing.T) {
			l := newLab(t, "")
			calls, call := l.loadGRPC(directive, proxyOptions)

			// On a slow machine, a deadline can pass before the call has arrived.
			for timeout := 100 * time.Millisecond; len(calls) == 0; timeout *= 2 {
				if err := <-call(timeout); status.Code(err) != codes.DeadlineExceeded {
					t.Fatalf("got %v while the handler works, want the error of the deadline", err)
				}
			}
			first := <-calls

			second := call(time.Hour)
			poll.Until(t, "the second call waits or has passed", func() bool { return l.node().Stats().Waiting+len(calls) > 0 })
			if len(calls) > 0 || first.ctx.Err() != nil {
				t.Fatal("the first call has ended at its deadline, while its handler works")
			}
			close(first.finish)
			close((<-calls).finish)
			l.must(<-second)
		})
	}
}

func TestWithLingerOffGRPCServerSeesTheDeadline(t *testing.T) {
	l := newLab(t, "")
	calls, call := l.loadGRPC("lock k {;linger off;}", "")
	result := call(time.Hour)
	poll.Until(t, "the call has arrived", func() bool { return len(calls) > 0 })
	arrived := <-calls
	if _, ok := arrived.ctx.Deadline(); !ok {
		t.Error("the call has no deadline")
	}
	close(arrived.finish)
	l.must(<-result)
}
