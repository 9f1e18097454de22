package dirimport

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/urlsource"
	"github.com/barograph-db/barograph/storage/backoff"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// maxScrapeInterval is the longest time between two samples that count as consecutive scrapes.
const maxScrapeInterval = int64(5 * time.Minute / time.Millisecond)

// warnOfOverlap warns if the server and the source have both scraped a target within the span. Their timestamps differ, so the
// import would interleave the samples. A sender that writes to both does no harm, and neither does an earlier import.
//
// It compares the series up, from the newest day back to the one on which the server has no scrapes of its own.
func (im *importer) warnOfOverlap(ctx context.Context, server *urlsource.Source, span series.Span) error {
	up := labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, "up")
	own, source := server.Only(im.withAddedLabels(up)), im.source.Only([]*labels.Matcher{up})

	first, example := int64(math.MaxInt64), ""
	for maxt := span.Maxt; maxt >= span.Mint; maxt = dayOf(maxt).Mint - 1 {
		found, err := im.findOverlap(ctx, own, source, dayOf(maxt).Intersect(span))
		if err != nil {
			return err
		}
		if found.example != "" {
			first, example = found.first, found.example
		}

		// The newest day may have begun too recently for a scrape.
		if !found.hasOwnScrapes && maxt < span.Maxt {
			break
		}
	}
	if example == "" {
		return nil
	}

	im.warn("since %s, both Barograph and the source have scraped targets such as %s. The import adds the source's samples between "+
		"Barograph's, so that sum_over_time and count_over_time count that time twice. To avoid that, import with --end=%s",
		date(first), example, flagTime(first-1))
	if im.Pause > 0 {
		fmt.Fprintf(im.Err, "The import begins in %s. Press Ctrl-C to stop it.\n", im.Pause)
		backoff.Sleep(ctx, im.Pause)
	}
	return nil
}

// withAddedLabels returns a selector for the server's series that match m and have the labels that the import adds.
func (o *Options) withAddedLabels(m *labels.Matcher) []*labels.Matcher {
	matchers := []*labels.Matcher{m}
	o.Labels.Range(func(l labels.Label) {
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value))
	})
	return matchers
}

// overlap is what the series up of one day show.
type overlap struct {
	// hasOwnScrapes is set if the server has any sample that the source lacks.
	hasOwnScrapes bool
	// first is the server's first scrape of a target that both have scraped, and example is that target, if there is one.
	first   int64
	example string
}

func (im *importer) findOverlap(ctx context.Context, own, source *urlsource.Source, day series.Span) (overlap, error) {
	ours, err := readAll(ctx, own, day, func(ls labels.Labels) labels.Labels { return ls })
	if err != nil || len(ours) == 0 {
		return overlap{}, err
	}
	theirs, err := readAll(ctx, source, day, im.relabel)
	if err != nil {
		return overlap{}, err
	}

	found := overlap{first: math.MaxInt64}
	for target, chunks := range ours {
		ourTimes, err := timestampsOf(chunks)
		if err != nil {
			return overlap{}, err
		}
		theirTimes, err := timestampsOf(theirs[target])
		if err != nil {
			return overlap{}, err
		}

		scrapes := without(ourTimes, theirTimes)
		found.hasOwnScrapes = found.hasOwnScrapes || len(scrapes) > 0
		if interleaved(scrapes, without(theirTimes, ourTimes)) && scrapes[0] < found.first {
			found.first, found.example = scrapes[0], target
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

// interleaved reports whether one of the sorted times lies between two consecutive scrapes.
func interleaved(scrapes, times []int64) bool {
	return slices.ContainsFunc(times, func(t int64) bool {
		next, _ := slices.BinarySearch(scrapes, t)
		return next > 0 && next < len(scrapes) && scrapes[next]-scrapes[next-1] <= maxScrapeInterval
	})
}
