package prometheus

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
	"github.com/prometheus/prometheus/storage"
	"github.com/prometheus/prometheus/tsdb/chunkenc"
	"github.com/prometheus/prometheus/util/annotations"
)

// series is scraped data, with one sample per minute.
type series []storage.Series

// scraped reads series in the notation of Prometheus's own tests: a name with labels, and
// its values, such as `0+5x10` for ten that grow by 5.
func scraped(t *testing.T, text string) (all series) {
	t.Helper()
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		name, values, err := promParser.ParseSeriesDesc(line)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		all = append(all, oneSeries(t, name, values))
	}
	return all
}

func oneSeries(t *testing.T, name labels.Labels, values []parser.SequenceValue) storage.Series {
	t.Helper()
	chunk := chunkenc.NewXORChunk()
	to, err := chunk.Appender()
	if err != nil {
		t.Fatal(err)
	}
	for i, v := range values {
		if !v.Omitted {
			to.Append(0, int64(i)*time.Minute.Milliseconds(), v.Value)
		}
	}
	return &storage.SeriesEntry{Lset: name, SampleIteratorFn: chunk.Iterator}
}

// Querier implements [storage.Queryable].
func (s series) Querier(int64, int64) (storage.Querier, error) {
	return &storage.MockQuerier{SelectMockFunction: s.selected}, nil
}

func (s series) selected(_ bool, _ *storage.SelectHints, matchers ...*labels.Matcher) storage.SeriesSet {
	found := &seriesSet{}
	for _, one := range s {
		if matches(one.Labels(), matchers) {
			found.rest = append(found.rest, one)
		}
	}
	return found
}

func matches(name labels.Labels, matchers []*labels.Matcher) bool {
	for _, m := range matchers {
		if !m.Matches(name.Get(m.Name)) {
			return false
		}
	}
	return true
}

// seriesSet implements [storage.SeriesSet].
type seriesSet struct {
	now  storage.Series
	rest series
}

func (s *seriesSet) Next() bool {
	if len(s.rest) == 0 {
		return false
	}
	s.now, s.rest = s.rest[0], s.rest[1:]
	return true
}

func (s *seriesSet) At() storage.Series                { return s.now }
func (s *seriesSet) Err() error                        { return nil }
func (s *seriesSet) Warnings() annotations.Annotations { return nil }
