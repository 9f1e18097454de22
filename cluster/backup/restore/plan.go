package restore

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cluster/backup/archive"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/series"
)

// Selection is the part of a backup that a user wants to restore.
type Selection struct {
	// Span is series.Always() for all samples.
	Span series.Span
	// Selectors select the series that match any of them. Without selectors, all series are selected.
	Selectors [][]*labels.Matcher
	// SamplesOnly leaves out rule groups and pushed groups.
	SamplesOnly bool
}

// Groups reports whether rule groups and pushed groups are restored.
func (s Selection) Groups() bool {
	return !s.SamplesOnly && s.Span == series.Always() && len(s.Selectors) == 0
}

// Plan is what a restore will do.
type Plan struct {
	// Read describes the objects that are downloaded. Its Span is limited to the times that are sent.
	Read Contents
	// Dropped describes the selected samples that are older than the target's retention. Its amounts are estimates.
	Dropped Contents
	// Deletions are those that may concern the selection, the oldest first.
	Deletions []Deletion
	// Catalog is what must be added to the target after the samples.
	Catalog *catalog.Catalog

	backup    *Backup
	selectors [][]*labels.Matcher
	span      series.Span   // of the samples that are sent
	days      []archive.Day // the newest first

	// These are the arguments of JoinWith.
	sorter    Sorter
	oldestRaw int64
}

// Plan plans the restore into a target that drops samples before oldest.
func (b *Backup) Plan(ctx context.Context, s Selection, oldest int64) (*Plan, error) {
	p := &Plan{
		Catalog: &catalog.Catalog{Metadata: b.Catalog.Metadata, Time: b.Manifest.Time},
		backup:  b, selectors: s.Selectors, span: series.Span{Mint: max(s.Span.Mint, oldest), Maxt: s.Span.Maxt},
	}
	if s.Groups() {
		p.Catalog.RuleGroups, p.Catalog.PushedGroups, p.Catalog.Alerting = b.Catalog.RuleGroups, b.Catalog.PushedGroups, b.Catalog.Alerting
	}
	for _, d := range b.Deletions {
		if d.Span.Overlaps(s.Span) && mayMatch(s.Selectors, d.Matchers) {
			p.Deletions = append(p.Deletions, d)
		}
	}
	for _, d := range b.Manifest.Days {
		if selected, ok := intersect(d.Span(), s.Span); ok && selected.Mint < oldest {
			selected.Maxt = min(selected.Maxt, oldest-1)
			share := length(selected) / length(d.Span())
			p.Dropped.add(selected, max(1, int64(share*float64(d.Samples))), int64(share*float64(d.Bytes)))
		}
		if err := p.addDay(ctx, d); err != nil {
			return nil, err
		}
	}
	// The list of a month is under its first day.
	slices.SortStableFunc(p.days, func(a, b archive.Day) int { return cmp.Compare(b.Maxt, a.Maxt) })
	return p, nil
}

// clockTolerance is by how much the clocks of a client and its target may differ.
const clockTolerance = 10 * time.Minute

// Shortened reports whether the target drops selected samples that the cluster of the backup would still keep now, or might
// keep, if the backup does not say how long that is.
func (p *Plan) Shortened(now time.Time) bool {
	retention := p.backup.Manifest.Retention
	return p.Dropped.Samples > 0 && (retention == 0 || p.Dropped.Span.Maxt >= now.Add(clockTolerance).UnixMilli()-retention)
}

// addDay adds what is sent of a day. It only reads the list of a day that is sent in part.
func (p *Plan) addDay(ctx context.Context, d archive.Day) error {
	sent, ok := intersect(d.Span(), p.span)
	if !ok {
		return nil
	}
	p.days = append(p.days, d)
	if sent != d.Span() {
		segments, err := p.backup.Cluster.archive.Segments(ctx, d)
		if !isLost(err) { // Run reports the loss.
			for _, it := range p.items(segments) {
				p.Read.add(it.Span().Intersect(p.span), it.Samples, it.Size)
			}
			return err
		}
	}
	p.Read.add(sent, d.Samples, d.Bytes)
	return nil
}

func intersect(a, b series.Span) (_ series.Span, ok bool) {
	both := a.Intersect(b)
	return both, both.Mint <= both.Maxt
}

func length(s series.Span) float64 { return float64(s.Maxt) - float64(s.Mint) + 1 }

// mayMatch reports whether a selected series might match a deletion. It only recognizes the conflicts that involve an
// equality matcher.
func mayMatch(selectors [][]*labels.Matcher, deletion []*labels.Matcher) bool {
	excludes := func(a, b *labels.Matcher) bool {
		return a.Name == b.Name && a.Type == labels.MatchEqual && !b.Matches(a.Value)
	}
	return len(selectors) == 0 || slices.ContainsFunc(selectors, func(selector []*labels.Matcher) bool {
		for _, a := range selector {
			if slices.ContainsFunc(deletion, func(b *labels.Matcher) bool { return excludes(a, b) || excludes(b, a) }) {
				return false
			}
		}
		return true
	})
}

// item is a data object with its segment.
type item struct {
	archive.Object
	segment *archive.Segment
	// position estimates where in the order of series the object begins, in partitions.
	position float64
}

// slotMillis is the period within which objects are read in the order of their series rather than by time.
const slotMillis = 2 * 60 * 60 * 1000

// items returns the objects to read, the newest first. Objects of about the same time are ordered by their series, so that a
// batch has the same series from many rounds.
func (p *Plan) items(segments []archive.Segment) []item {
	var all []item
	for i := range segments {
		s := &segments[i]
		parts := slices.Collect(s.Partitions.Shards().All())
		for j, o := range s.Objects {
			if _, ok := intersect(o.Span(), p.span); ok && len(parts) > 0 {
				at := float64(j) / float64(len(s.Objects)) * float64(len(parts))
				all = append(all, item{o, s, float64(parts[int(at)]) + at - float64(int(at))})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b item) int {
		return cmp.Or(cmp.Compare(b.segment.Maxt/slotMillis, a.segment.Maxt/slotMillis), cmp.Compare(a.position, b.position),
			cmp.Compare(b.Maxt, a.Maxt))
	})
	return all
}
