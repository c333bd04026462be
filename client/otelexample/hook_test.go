package otelexample

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/sdk/trace/tracetest"
	"go.opentelemetry.io/otel/trace"

	"github.com/caddylock/caddylock/client"
	"github.com/caddylock/caddylock/client/locktest"
)

// newHook records a span and a duration for each event. The durations of the kind "acquire" are the
// histogram of waits.
func newHook(tracer trace.Tracer, seconds metric.Float64Histogram) client.Hook {
	return func(ctx context.Context, e client.Event) {
		held, isHeld := errors.AsType[*client.HeldError](e.Err)
		skipped := isHeld && !held.Waited() // A try that finds its key held is routine.
		failed := e.Err != nil && !skipped

		_, span := tracer.Start(ctx, "lock."+string(e.Kind), trace.WithTimestamp(e.Start),
			trace.WithAttributes(attribute.String("lock.key", e.Key), attribute.Bool("lock.skipped", skipped)))
		if failed {
			span.SetStatus(codes.Error, e.Err.Error())
		}
		span.End(trace.WithTimestamp(e.Start.Add(e.Duration)))
		seconds.Record(ctx, e.Duration.Seconds(), metric.WithAttributes(
			attribute.String("kind", string(e.Kind)), attribute.Bool("failed", failed), attribute.Bool("skipped", skipped)))
	}
}

type histogram struct {
	metric.Float64Histogram
	values []float64
}

func (h *histogram) Record(_ context.Context, value float64, _ ...metric.RecordOption) {
	h.values = append(h.values, value)
}

func TestHookRecordsSpansInTheCallersTrace(t *testing.T) {
	t.Parallel()
	spans, seconds := tracetest.NewSpanRecorder(), new(histogram)
	tracer := sdktrace.NewTracerProvider(sdktrace.WithSpanProcessor(spans), sdktrace.WithSampler(sdktrace.AlwaysSample())).Tracer("locks")
	server := locktest.New(t)
	locks := server.NewClient(client.WithHook(newHook(tracer, seconds)))
	ctx, request := tracer.Start(t.Context(), "request")
	defer request.End()

	_ = locks.Do(ctx, "k", func(ctx context.Context) error {
		server.Advance(2 * time.Second)
		_, _ = locks.TryAcquire(ctx, "k")

		waited := make(chan error)
		go func() {
			_, err := locks.Acquire(ctx, "k", client.WithWait(3*time.Second))
			waited <- err
		}()
		server.AwaitWaiters("k", 1)
		server.Advance(3 * time.Second)
		return <-waited
	})

	var got []string
	for _, span := range spans.Ended() {
		got = append(got, fmt.Sprintf("%s %s %s", span.Name(), span.EndTime().Sub(span.StartTime()), span.Status().Code))
		if !span.Parent().Equal(request.SpanContext()) {
			t.Errorf("%s is not a child of the request", span.Name())
		}
	}
	want := []string{"lock.acquire 0s Unset", "lock.acquire 0s Unset", "lock.acquire 3s Error", "lock.hold 5s Unset", "lock.release 0s Unset"}
	if !slices.Equal(got, want) {
		t.Errorf("got spans %q, want %q", got, want)
	}
	if want := []float64{0, 0, 3, 5, 0}; !slices.Equal(seconds.values, want) {
		t.Errorf("got durations %v, want %v", seconds.values, want)
	}
}
