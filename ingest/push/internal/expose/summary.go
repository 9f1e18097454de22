package expose

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest/push/internal/group"
	"github.com/barograph-db/barograph/storage/series"
)

// GroupSummary is a group in the pages of the web UI.
type GroupSummary struct {
	Path        string            `json:"path"`
	Labels      map[string]string `json:"labels"`
	LastPush    time.Time         `json:"lastPush,omitzero"`
	LastFailure time.Time         `json:"lastFailure,omitzero"`
	// FailureReason says why the last push was refused, if that is known.
	FailureReason string `json:"lastFailureReason,omitempty"`
	Series        int    `json:"series"`
}

// SeriesSummary is a series of such a group.
type SeriesSummary struct {
	Labels map[string]string `json:"labels"`
	// Stored are the labels that queries see, if they differ from those that were pushed.
	Stored map[string]string `json:"storedLabels,omitempty"`
	Type   string            `json:"type"`
	Help   string            `json:"help,omitempty"`
	Value  string            `json:"value"`
}

// A summary takes summaryBytes of memory, and textCopies for each byte of its texts: in maps, and in a buffer that grows.
const summaryBytes, textCopies = 1000, 4

// Bytes returns the memory for the summary in a response.
func (g GroupSummary) Bytes() int64 {
	return summaryBytes + textCopies*int64(2*len(g.Path)+len(g.FailureReason))
}

// Bytes returns the memory for the summary in a response.
func (s SeriesSummary) Bytes() int64 {
	n := len(s.Help)
	for _, ls := range []map[string]string{s.Labels, s.Stored} {
		for name, value := range ls {
			n += len(name) + len(value)
		}
	}
	return summaryBytes + textCopies*int64(n)
}

// SummarizeGroup returns the summary of a group with its path in URLs.
func SummarizeGroup(g *group.Snapshot, path string) GroupSummary {
	summary := GroupSummary{Path: path, Labels: maps.Collect(g.Key.Labels), LastPush: timeOf(g.Pushed), LastFailure: timeOf(g.Failed)}
	for i := range g.Series {
		if !g.Series[i].Family.Own {
			summary.Series++
		}
	}
	return summary
}

// timeOf returns the zero time for 0.
func timeOf(ms int64) time.Time {
	if ms == 0 {
		return time.Time{}
	}
	return time.UnixMilli(ms).UTC()
}

// SummarizeSeries returns the first series that clients have pushed, by family. Those of one family keep their order, such as
// that of buckets.
func SummarizeSeries(g *group.Snapshot, limit int, take Take) ([]SeriesSummary, error) {
	all := slices.DeleteFunc(slices.Clone(g.Series), func(s group.Series) bool { return s.Family.Own })
	slices.SortStableFunc(all, func(a, b group.Series) int { return cmp.Compare(a.Family.Name, b.Family.Name) })

	list := make([]SeriesSummary, min(len(all), limit))
	for i, s := range all[:len(list)] {
		if s.Histogram != nil {
			s.Value = s.Histogram.Count
		}
		list[i] = SeriesSummary{Labels: labelMap(s.Pushed), Type: typeName(s.Family.Type), Help: s.Family.Help, Value: string(appendValue(nil, s.Value))}
		if !bytes.Equal(s.Stored, s.Pushed) {
			list[i].Stored = labelMap(s.Stored)
		}
		if err := take(list[i].Bytes()); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func labelMap(ls series.Labels) map[string]string {
	m := map[string]string{}
	for name, value := range ls.All() {
		m[string(name)] = string(value)
	}
	return m
}
