package otelexample

import (
	"context"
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

func newHook(tracer trace.Tracer, seconds metric.Float64Histogram) client.Hook {
	return func(ctx context.Context, e client.Event) {
		_, span := tracer.Start(ctx, "lock."+string(e.Kind), trace.WithTimestamp(e.Start),
			trace.WithAttributes(attribute.String("lock.key", e.Key)))
		if e.Err != nil {
			span.SetStatus(codes.Error, e.Err.Error())
		}
		span.End(trace.WithTimestamp(e.Start.Add(e.Duration)))
		seconds.Record(ctx, e.Duration.Seconds(), metric.WithAttributes(
			attribute.String("kind", string(e.Kind)), attribute.Bool("failed", e.Err != nil)))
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
		_, err := locks.TryAcquire(ctx, "k")
		return err
	})

	var got []string
	for _, span := range spans.Ended() {
		got = append(got, fmt.Sprintf("%s %s %s", span.Name(), span.EndTime().Sub(span.StartTime()), span.Status().Code))
		if !span.Parent().Equal(request.SpanContext()) {
			t.Errorf("%s is not a child of the request", span.Name())
		}
	}
	want := []string{"lock.acquire 0s Unset", "lock.acquire 0s Error", "lock.hold 2s Unset", "lock.release 0s Unset"}
	if !slices.Equal(got, want) {
		t.Errorf("got spans %q, want %q", got, want)
	}
	if want := []float64{0, 0, 2, 0}; !slices.Equal(seconds.values, want) {
		t.Errorf("got durations %v, want %v", seconds.values, want)
	}
}
