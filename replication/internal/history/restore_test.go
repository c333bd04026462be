package history

import (
	"bytes"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/caddylock/caddylock/replication/config"
)

// fullFiles returns the file of a full history twice: in order, and with the older half of its records last. A
// node writes that order when it copies old records after it has made new ones.
func fullFiles(maxHistory int) (sorted, olderLast []byte) {
	r := newRig(maxHistory)
	for i := 0; r.archive.thinnedUntil.IsZero(); i++ {
		r.now += time.Millisecond
		record := &Record{Number: r.archive.nextNumber(r.env.Wall()), Kind: Released, Key: fmt.Sprint("order/", i)}
		record.Span = Span{Who: *gatewayRequest(i), Until: r.env.Wall()}
		r.addOwn(record)
	}

	sorted = r.Export(true)
	lines := slices.Collect(bytes.Lines(sorted))
	half, end := len(r.archive.fingerprints)/2, 1+len(r.archive.fingerprints)
	return sorted, bytes.Join(slices.Concat(lines[:1], lines[half:end], lines[1:half], lines[end:]), nil)
}

func TestFileThatExceedsTheLimitLeavesItsNewestRecordsInAnyOrder(t *testing.T) {
	t.Parallel()
	sorted, olderLast := fullFiles(64 << 10)
	want, got := startAt(t, "a", 48<<10, sorted).all(), startAt(t, "a", 48<<10, olderLast).all()
	if len(want) == 0 || !slices.EqualFunc(got, want, func(a, b *Record) bool { return a.Key == b.Key }) {
		t.Errorf("got %d records, want the same %d as from the sorted file", len(got), len(want))
	}
}

// BenchmarkStart reads full files of the default size, and of ten times that. The time for each record must not
// depend on the size or the order.
func BenchmarkStart(b *testing.B) {
	for _, times := range []int{1, 10} {
		maxHistory := times * config.DefaultOptions().MaxHistory
		sorted, olderLast := fullFiles(maxHistory)
		for _, c := range []struct {
			order string
			file  []byte
		}{{"sorted", sorted}, {"older-half-last", olderLast}} {
			b.Run(fmt.Sprintf("%dx/%s", times, c.order), func(b *testing.B) {
				records := 0
				for b.Loop() {
					r := newRig(maxHistory)
					r.now = time.Hour
					if err := r.Restore(c.file); err != nil {
						b.Fatal(err)
					}
					records += len(r.archive.fingerprints)
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(records), "µs/record")
			})
		}
	}
}
