package bulk

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/expiry"
	"github.com/barograph-db/barograph/storage/series"
)

// rejectionReasons are the reasons for which a part of a bundle can be rejected.
var rejectionReasons = []ingest.Reason{
	ingest.TooOld, ingest.TooNew, ingest.NoMetricName, ingest.InvalidUTF8, ingest.TooManyLabels, ingest.LabelNameTooLong,
	ingest.LabelValueTooLong, ingest.BadChunk, ingest.OutOfScope, ingest.Expired,
}

// windowMinutes are the widths of the storage's tiers.
var windowMinutes = []int64{5, 15, 60}

// maxSeriesBytes limits the decoded samples of one series of a request, since a replica may have to merge them all at once, with
// each other or with its own.
const maxSeriesBytes = 64 << 20

// validator removes from the series of a bundle what must not be stored, and counts it.
type validator struct {
	labels    ingest.LabelLimits
	accepted  series.Span
	retention string // for messages
	policy    expiry.Policy
	verifier  chunk.Verifier
	// maxSeriesBytes is lower than the constant on a node with little memory.
	maxSeriesBytes int64

	result     Result
	pairs      []series.Pair
	relabelled bool // a scope has added labels
}

// filter returns the valid part of the series, in the memory of all. A series that is too large fails the whole request, so
// that the client sends it again in pieces.
func (v *validator) filter(ctx context.Context, all []chunk.Series) ([]chunk.Series, error) {
	kept := all[:0]
	for _, s := range all {
		if !v.validLabels(s) {
			continue
		}
		chunks, clipped := s.Chunks[:0], []chunk.Chunk(nil)
		decoded := int64(0)
		for _, c := range s.Chunks {
			if err := context.Cause(ctx); err != nil { // A single chunk of histograms may take a millisecond.
				return nil, err
			}
			if !v.validChunk(s.Labels, c) {
				continue
			}
			if decoded += v.verifier.DecodedBytes(); decoded > v.maxSeriesBytes {
				return nil, ingest.Errorf(ingest.DecodedTooLarge, "the samples of one series need more than %d bytes: %s", v.maxSeriesBytes, describeSeries(s.Labels))
			}
			if v.accepted.Mint <= c.MinT && c.MaxT <= v.accepted.Maxt {
				chunks = append(chunks, c)
			} else {
				clipped = append(clipped, v.clip(s.Labels, c)...)
			}
		}
		chunk.Sort(clipped)
		if s.Chunks = v.unexpired(s.Labels, chunk.JoinSorted(chunks, clipped)); len(s.Chunks) > 0 {
			v.result.Samples += chunk.CountSamples(s.Chunks)
			kept = append(kept, s)
		}
	}
	return kept, nil
}

func (v *validator) validLabels(s chunk.Series) bool {
	v.pairs = v.pairs[:0]
	why, detail := ingest.TooManyLabels, ""
	if n := s.Labels.Len(); v.labels.Labels > 0 && n > v.labels.Labels { // Their pairs would take much memory.
		detail = fmt.Sprintf("%d labels, the limit is %d", n, v.labels.Labels)
	} else {
		for name, value := range s.Labels.All() {
			v.pairs = append(v.pairs, series.Pair{Name: name, Value: value})
		}
		why, detail = v.labels.CheckPairs(v.pairs)
	}
	if why == 0 {
		return true
	}
	v.result.reject(why, chunk.CountSamples(s.Chunks), func() string {
		if detail == "" {
			return describeSeries(s.Labels)
		}
		return detail + ": " + describeSeries(s.Labels)
	})
	return false
}

func (v *validator) validChunk(ls series.Labels, c chunk.Chunk) bool {
	err := v.verifier.Verify(c)
	if err == nil {
		err = checkWidth(c)
	}
	if err == nil {
		return true
	}
	v.result.reject(ingest.BadChunk, int64(c.Samples), func() string { return describeChunk(ls, c, err) })
	return false
}

// checkWidth returns an error for windows that belong to no tier.
func checkWidth(c chunk.Chunk) error {
	minutes := c.Resolution() / time.Minute.Milliseconds()
	if minutes != 0 && !slices.Contains(windowMinutes, minutes) {
		return fmt.Errorf("windows of %d minutes are not supported", minutes)
	}
	return nil
}

// clip returns the part of a valid chunk that has accepted timestamps.
func (v *validator) clip(ls series.Labels, c chunk.Chunk) []chunk.Chunk {
	recent, err := chunk.Clip([]chunk.Chunk{c}, v.accepted.Mint, max(c.MaxT, v.accepted.Mint))
	var kept []chunk.Chunk
	if err == nil {
		kept, err = chunk.Clip(recent, v.accepted.Mint, v.accepted.Maxt)
	}
	if err != nil {
		v.result.reject(ingest.BadChunk, int64(c.Samples), func() string { return describeChunk(ls, c, err) })
		return nil
	}
	if n := int64(c.Samples) - chunk.CountSamples(recent); n > 0 {
		v.result.reject(ingest.TooOld, n, func() string {
			return fmt.Sprintf("%s is older than the retention of %s: %s", formatTime(c.MinT), v.retention, describeSeries(ls))
		})
	}
	if n := chunk.CountSamples(recent) - chunk.CountSamples(kept); n > 0 {
		v.result.reject(ingest.TooNew, n, func() string { return formatTime(c.MaxT) + ": " + describeSeries(ls) })
	}
	return kept
}

// unexpired returns the part of valid chunks that the retention rules keep.
func (v *validator) unexpired(ls series.Labels, chunks []chunk.Chunk) []chunk.Chunk {
	cutoff := v.policy.Cutoff(ls)
	kept, err := chunk.Clip(chunks, cutoff, math.MaxInt64)
	if n := chunk.CountSamples(chunks) - chunk.CountSamples(kept); err != nil {
		v.result.reject(ingest.BadChunk, n, func() string { return describeChunk(ls, chunks[0], err) })
	} else if n > 0 {
		v.result.reject(ingest.Expired, n, func() string { return "before " + formatTime(cutoff) + ": " + describeSeries(ls) })
	}
	return kept
}

func describeSeries(ls series.Labels) string {
	const maxPairs = 64 // ingest.Describe shows fewer.
	var pairs []series.Pair
	for name, value := range ls.All() {
		if pairs = append(pairs, series.Pair{Name: name, Value: value}); len(pairs) == maxPairs {
			break
		}
	}
	return ingest.Describe(pairs)
}

func describeChunk(ls series.Labels, c chunk.Chunk, err error) string {
	return fmt.Sprintf("%s to %s: %v: %s", formatTime(c.MinT), formatTime(c.MaxT), err, describeSeries(ls))
}

func formatTime(t int64) string { return time.UnixMilli(t).UTC().Format(time.RFC3339) }

// spanOf returns the time range of series with sorted chunks. Its Mint is after its Maxt if there are none.
func spanOf(all []chunk.Series) series.Span {
	always := series.Always()
	span := series.Span{Mint: always.Maxt, Maxt: always.Mint}
	for _, s := range all {
		for i := range s.Chunks {
			span = series.Span{Mint: min(span.Mint, s.Chunks[i].MinT), Maxt: max(span.Maxt, s.Chunks[i].MaxT)}
		}
	}
	return span
}
