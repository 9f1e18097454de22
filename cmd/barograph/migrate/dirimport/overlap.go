package dirimport

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxScrapeInterval is the longest time between two samples that count as consecutive scrapes.
	maxScrapeInterval = int64(5 * time.Minute / time.Millisecond)
	// maxPause is the longest time without overlapping scrapes within one period of them.
	maxPause = int64(time.Hour / time.Millisecond)
)

// overlap is a time in which both servers have scraped a target.
type overlap struct {
	series.Span
	target string
}

// warnOfOverlap warns if the server and the source have both scraped a target within the span. Their timestamps differ, so the
// import would interleave the samples. A sender that writes to both does no harm, and neither does an earlier import.
func (im *importer) warnOfOverlap(ctx context.Context, server *urlsource.Source, span series.Span) error {
	newest, err := im.newestOverlap(ctx, server, span)
	if err != nil || newest == nil {
		return err
	}

	advice := "--end=" + cli.ExactTime(newest.Mint-1)
	if span.Maxt-newest.Maxt > maxPause {
		advice += " and once more with --start=" + cli.ExactTime(newest.Maxt+1)
	}
	im.warn("from %s to %s, both Barograph and the source have scraped targets such as %s. The import adds the source's samples "+
		"between Barograph's, so that sum_over_time and count_over_time count that time twice. To avoid that, import with %s",
		date(newest.Mint), date(newest.Maxt), newest.target, advice)
	im.pause(ctx)
	return nil
}

// newestOverlap compares the series up day by day, and returns the last period in which they overlap, or nil.
func (im *importer) newestOverlap(ctx context.Context, server *urlsource.Source, span series.Span) (newest *overlap, _ error) {
	up := labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, "up")
	own, source := server.Only(im.withAddedLabels(up)), im.source.Only([]*labels.Matcher{up})

	for rest := span; rest.Mint <= rest.Maxt; rest.Maxt = dayOf(rest.Maxt).Mint - 1 {
		if newest != nil && newest.Mint-rest.Maxt > maxPause {
			break
		}
		if some, err := own.HasSamples(ctx, rest); err == nil && !some {
			break
		}
		found, err := im.findOverlaps(ctx, own, source, dayOf(rest.Maxt).Intersect(span))
		if err != nil {
			return nil, err
		}

		slices.SortFunc(found, func(a, b overlap) int { return cmp.Compare(b.Maxt, a.Maxt) })
		for _, one := range found {
			if newest == nil {
				newest = &one
			} else if newest.Mint-one.Maxt <= maxPause {
				newest.Mint = min(newest.Mint, one.Mint)
			}
		}
	}
	return newest, nil
}

// withAddedLabels returns a selector for the server's series that match m and have the labels that the import adds.
func (o *Options) withAddedLabels(m *labels.Matcher) []*labels.Matcher {
	matchers := []*labels.Matcher{m}
	o.Labels.Range(func(l labels.Label) {
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value))
	})
	return matchers
}

func (im *importer) findOverlaps(ctx context.Context, own, source *urlsource.Source, day series.Span) (found []overlap, _ error) {
	ours, err := readAll(ctx, own, day, func(ls labels.Labels) labels.Labels { return ls })
	if err != nil || len(ours) == 0 {
		return nil, err
	}
	theirs, err := readAll(ctx, source, day, im.relabel)
	if err != nil {
		return nil, err
	}

	for target, chunks := range ours {
		ourTimes, err := timestampsOf(chunks)
		if err != nil {
			return nil, err
		}
		theirTimes, err := timestampsOf(theirs[target])
		if err != nil {
			return nil, err
		}
		for _, span := range interleaved(without(ourTimes, theirTimes), without(theirTimes, ourTimes)) {
			found = append(found, overlap{span, target})
		}
	}
	return found, nil
}

// readAll returns the chunks of a server by the text of their labels, without the name. It suits only series such as up, whose
// chunks take a few hundred bytes a day.
func readAll(ctx context.Context, from *urlsource.Source, span series.Span, relabel func(labels.Labels) labels.Labels) (map[string][]chunk.Chunk, error) {
	all := map[string][]chunk.Chunk{}
	err := from.Read(ctx, span, func(ls labels.Labels, chunks []chunk.Chunk) error {
		key := labels.NewBuilder(relabel(ls)).Del(model.MetricNameLabel).Labels().String()
		all[key] = append(all[key], chunks...)
		return nil
	})
	return all, err
}

// timestampsOf returns the sorted, distinct timestamps of some chunks.
func timestampsOf(chunks []chunk.Chunk) (times []int64, err error) {
	for _, c := range chunks {
		if times, err = chunk.AllTimestamps(times, c); err != nil {
			return nil, err
		}
	}
	slices.Sort(times)
	return slices.Compact(times), nil
}

// without returns the sorted times that are not among the sorted others.
func without(times, others []int64) []int64 {
	return slices.DeleteFunc(slices.Clone(times), func(t int64) bool {
		_, found := slices.BinarySearch(others, t)
		return found
	})
}

// interleaved returns the periods in which some of the sorted times lie between two consecutive scrapes.
func interleaved(scrapes, times []int64) (periods []series.Span) {
	for _, t := range times {
		next, _ := slices.BinarySearch(scrapes, t)
		if next == 0 || next == len(scrapes) || scrapes[next]-scrapes[next-1] > maxScrapeInterval {
			continue
		}
		if last := len(periods) - 1; last >= 0 && scrapes[next-1]-periods[last].Maxt <= maxPause {
			periods[last].Maxt = scrapes[next]
		} else {
			periods = append(periods, series.Span{Mint: scrapes[next-1], Maxt: scrapes[next]})
		}
	}
	return periods
}
