package merge

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/cluster/feed"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// leadIn is how far before a hole the other site's samples are read, in milliseconds.
const leadIn = int64(2 * time.Minute / time.Millisecond)

// unevaluated is how far before an outage timestamps may not have been evaluated, in milliseconds. Rules run 8 s late, and the
// results of the last ones were on their way.
const unevaluated = int64(10 * time.Second / time.Millisecond)

// senderBuffer is how long Prometheus keeps the samples that it could not send, in milliseconds.
const senderBuffer = int64(2 * time.Hour / time.Millisecond)

// pushSkew is how far apart the timestamps of two sites must be to tell which push is newer, in milliseconds.
const pushSkew = int64(time.Second / time.Millisecond)

// Hole is a time range of at most a day, or a downsampled month, in which an active site may lack samples that the other one has.
type Hole struct {
	series.Span
	// Outage is the time in which this site was down. It is zero if the hole lies before the site's existence.
	Outage series.Span
	// Running is set if the site ran during Outage, but may have been cut off. Its rules have been evaluated then, and its own samples
	// are as good as the other site's.
	Running bool
	// Groups are the pushed groups of the other site, if they are known.
	Groups []catalog.PushedGroup
	// OnlyPushed leaves out all series but those of this site's pushed groups.
	OnlyPushed bool
	// PushInterval and MarksPuts are those of the other site's Profile.
	PushInterval int64
	MarksPuts    bool
	// Local reports whether a series describes one site, although the other may have one with the same labels.
	Local func(series.Labels) bool
}

func (h *Hole) followsOutage() bool { return h.Outage != series.Span{} }

func (h *Hole) fork() Fork {
	return Fork{Since: h.Mint, Wins: true, Other: Profile{PushInterval: h.PushInterval}, Groups: h.Groups}
}

// skippedByRule returns the time for which this site has not evaluated the rule of a series. Recording rules catch up on the last
// timestamps before an outage and on those after it, but alerting rules resume only when the targets have been scraped.
func (h *Hole) skippedByRule(ls series.Labels) series.Span {
	span := series.Span{Mint: h.Outage.Mint + 1, Maxt: h.Outage.Maxt}
	if isAlert(ls) {
		span = series.Span{Mint: span.Mint - unevaluated, Maxt: h.Maxt}
	}
	return span
}

func isAlert(ls series.Labels) bool {
	name := string(ls.Get(model.MetricNameLabel))
	return name == "ALERTS" || name == "ALERTS_FOR_STATE"
}

// Needed returns the time range of the other site's samples that Fill needs.
func (h *Hole) Needed() series.Span {
	if h.followsOutage() {
		return series.Span{Mint: h.Mint - leadIn, Maxt: h.Maxt}
	}
	return h.Span
}

// Fill stores those samples of a sorted batch from the other site that fill gaps in this site's series. Of this site's samples it
// changes only outdated repeats. The holes of one outage must be filled from the oldest to the newest, and may be filled again.
func (m *Merger) Fill(ctx context.Context, h Hole, batch []chunk.Series) error {
	const anyTime = 0
	batch, err := m.withoutDeleted(batch, anyTime, h.Span)
	if err != nil {
		return err
	}

	fork := h.fork()
	classes := m.newClassifier(fork, shardsOf(batch))
	var wanted []contested
	for _, s := range batch {
		c := classes.classOf(s)
		if h.Running && isAlert(s.Labels) { // Each site has the alerts that it has seen.
			continue
		}
		if c.repeats != nil || !h.OnlyPushed && !h.Local(s.Labels) {
			wanted = append(wanted, contested{s, c})
		}
	}
	return m.mergeContested(ctx, decider{fork: fork, span: h.Span, hole: &h}, wanted)
}

func shardsOf(batch []chunk.Series) *series.ShardSet {
	shards := &series.ShardSet{Bits: feed.PartitionBits}
	for _, s := range batch {
		shards.Add(s.Fingerprint.Shard(feed.PartitionBits))
	}
	return shards
}

// fillSeries plans the changes for one series of a hole.
func (p *plan) fillSeries(s *contested, own []chunk.Chunk) error {
	nearby := p.nearby(s.class)
	known := slices.ContainsFunc(own, func(c chunk.Chunk) bool { return nearby.Overlaps(series.Span{Mint: c.MinT, Maxt: c.MaxT}) })

	if !known && !p.mayHaveMissed(s) || p.awaitsSender(s.class, own) {
		return nil
	}

	// Outside of its outage, this site evaluates the rules itself.
	span := p.span
	if s.class.rule != nil && p.hole.followsOutage() && !p.hole.Running {
		skipped := p.hole.skippedByRule(s.Labels)
		span = series.Span{Mint: max(span.Mint, skipped.Mint), Maxt: min(span.Maxt, skipped.Maxt)}
	}
	if span.Mint > span.Maxt {
		return nil
	}

	if known && !isDownsampled(own, span) && !isDownsampled(s.Chunks, span) {
		return p.mergeRaw(s, own, span)
	}

	// Windows do not show where their samples were, so whole chunks count.
	taken := make([]chunk.Interval, len(own))
	for i, c := range own {
		taken[i] = chunk.Interval{MinT: c.MinT, MaxT: c.MaxT}
	}
	missed, err := chunk.Without(s.Chunks, taken)
	if err == nil && p.hole.followsOutage() && !isDownsampled(missed, span) {
		missed, err = chunk.Clip(missed, span.Mint, span.Maxt)
	}
	if err != nil {
		return fmt.Errorf("decode the other site's samples of %s: %w", s.Labels, err)
	}
	p.add(s.Series, missed)
	return nil
}

// mayHaveMissed reports whether a series is copied of which this site has no samples around the hole.
func (p *plan) mayHaveMissed(s *contested) bool {
	first := s.Chunks[0].MinT
	switch {
	case !p.hole.followsOutage() || s.class.ownGroup:
		return true
	case s.class.repeats.intervalAt(first) != 0: // It repeats a group that this site has deleted, or has never had.
		return false
	case s.class.rule != nil && p.hole.Running: // The other site may have been the blind one.
		return false
	}

	// This site has not missed a series that it never got. It may have the same data under other labels, which would count twice.
	return first >= p.span.Mint
}

// awaitsSender reports whether a replica of an HA pair may still deliver the samples of a gap. Those of the other site may come
// from the other replica, and would double them. A sender that has delivered later samples has none of the gap.
func (p *plan) awaitsSender(c class, own []chunk.Chunk) bool {
	return p.mayBeBuffered(c) && !slices.ContainsFunc(own, func(one chunk.Chunk) bool { return one.MaxT > p.hole.Outage.Maxt })
}

// mayBeBuffered reports whether the span is a part of a gap that the sender of a series may still have.
func (d decider) mayBeBuffered(c class) bool {
	return d.hole != nil && d.hole.Running && c.paired && d.hole.Outage.Maxt-d.span.Maxt < senderBuffer
}

// fillGaps returns a history with those samples of another one that lie in its gaps.
func fillGaps(own, theirs history) history {
	spacing := commonSpacing(own, theirs)
	return gapFill{winner: own, loser: theirs, known: series.Always(), spacing: func(int64) int64 { return spacing }}.merge()
}

// fillFailedScrapes is fillGaps for a site that was running. Its stale markers say only that its scrapes have failed, so they cover
// nothing, and a value with the same timestamp replaces them.
func fillFailedScrapes(own, theirs history) history {
	values := slices.DeleteFunc(slices.Clone(own), series.Sample.Stale)
	return union(own, fillGaps(values, theirs))
}

// withoutExpiries returns the other site's history of a pushed series without the stale markers that follow a push which it has
// missed since a time. A group with a TTL expires at a site that its pushes don't reach.
func withoutExpiries(repeats grids, own, theirs history, since int64) history {
	isPush := func(s series.Sample) bool { return !s.Stale() && repeats.intervalAt(s.T) == 0 }
	lastPush := func(h history, before int64) int64 {
		for _, s := range slices.Backward(h.from(since).before(before)) {
			if isPush(s) {
				return s.T
			}
		}
		return since
	}

	// Each site gives a push its own timestamp.
	skew := repeats.longestInterval() / 2
	return slices.DeleteFunc(slices.Clone(theirs), func(s series.Sample) bool {
		return s.Stale() && lastPush(own, s.T) > lastPush(theirs, s.T)+skew
	})
}

// missedPushes returns the other site's history of a pushed series without the pushes that this site has received too. Each site
// gives a push its own timestamp.
func missedPushes(repeats grids, own, theirs history) history {
	isRepeat := func(s series.Sample) bool { return !s.Stale() && repeats.intervalAt(s.T) != 0 }
	pushes := func(h history) history {
		return slices.DeleteFunc(slices.Clone(h), func(s series.Sample) bool { return s.Stale() || isRepeat(s) })
	}

	ownPushes, theirPushes := pushes(own), pushes(theirs)
	spacing := repeats.longestInterval() // Between rare pushes, there are repeats to copy.
	if common := commonSpacing(ownPushes, theirPushes); common != 0 {
		spacing = min(spacing, common)
	}
	g := gapFill{winner: ownPushes, known: series.Always(), spacing: func(int64) int64 { return spacing }}

	var missed history
	var duplicate *series.Sample // the other site's last push, if it was left out
	for _, s := range theirs {
		covered := g.covered(s.T)
		switch {
		case s.Stale():
		case isRepeat(s):
			// A client may read its counters once for each site. Mixing the two values would invent resets.
			if earlier := ownPushes.before(s.T); sameValue(&s, duplicate) && len(earlier) > 0 {
				t := s.T
				s = earlier[len(earlier)-1]
				s.T = t
			}
		case covered && !isFinalValue(s, ownPushes, theirPushes):
			duplicate = &s
		default:
			duplicate, covered = nil, false
		}
		if !covered {
			missed = append(missed, s)
		}
	}
	return missed
}

// isFinalValue reports whether a push of the other site is the last of both, and changes the value. Neither history may be empty.
func isFinalValue(push series.Sample, own, theirs history) bool {
	last := own[len(own)-1]
	return push.T == theirs[len(theirs)-1].T && push.T > last.T+pushSkew && !sameValue(&push, &last)
}

// sharedResults returns the other site's results of a rule, without the runs between stale markers of which this site has seen
// nothing. Those may say only that the other site was blind, as the results of absent() do.
func sharedResults(r *rule, own, theirs history) (shared history) {
	interval := r.grids.longestInterval()
	for len(theirs) > 0 {
		run := theirs
		if end := slices.IndexFunc(theirs, series.Sample.Stale); end >= 0 {
			run = theirs[:end+1]
		}
		theirs = theirs[len(run):]

		around := own.within(series.Span{Mint: run[0].T - interval, Maxt: run[len(run)-1].T + interval})
		if slices.ContainsFunc(around, func(s series.Sample) bool { return !s.Stale() }) {
			shared = append(shared, run...)
		}
	}
	return shared
}
