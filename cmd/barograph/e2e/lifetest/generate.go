package lifetest

import (
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	// rounds is the number of requests that each source gets.
	rounds = 10
	// oddPerSource is the number of odd series of a source, and widePerSeed that of the wide ones of all sources.
	oddPerSource = 6
	widePerSeed  = 2
	// Most samples lie in a few eras of this length, so that queries add up several series.
	eraLength = 10 * time.Minute

	metricName = "life"
	// These are values of the label "group". Each ordinary series has a group of its own, which begins with ordinaryGroup.
	ordinaryGroup, wideGroup = "ordinary", "wide"
)

var staleMarker = math.Float64frombits(value.StaleNaN)

// A stream is a series with all that is sent for it.
type stream struct {
	name, group, id string
	isDelta         bool
	metadata        metadata
	// parts has the samples and exemplars of each round.
	parts [rounds]part
}

type part struct {
	samples   []series.Sample
	exemplars []exemplar
}

type exemplar struct {
	labels []labels.Label
	t      int64
	value  float64
}

type metadata struct {
	// kind is a metric type of remote write, or no valid one.
	kind       int32
	help, unit string
}

func (s *stream) labels() labels.Labels {
	b := labels.NewBuilder(labels.FromStrings("__name__", s.name, "group", s.group, "id", s.id))
	if s.isDelta {
		b.Set(series.TemporalityLabel, series.Delta)
	}
	return b.Labels()
}

type generator struct {
	*rand.Rand
	now time.Time
	// eras has the beginning of each. The first one ends now.
	eras []time.Time
}

func newGenerator(seed uint64, now time.Time) generator {
	midnight := now.Truncate(day)
	return generator{Rand: rand.New(rand.NewPCG(seed, 0)), now: now, eras: []time.Time{
		now.Truncate(narrowWindow).Add(-eraLength),
		midnight.Add(-day - eraLength/2),
		midnight.Add(-3*day + 4*time.Hour - eraLength/2), // The storage divides days at even hours.
	}}
}

func (g generator) oneIn(n int) bool { return g.IntN(n) == 0 }

func pick[T any](g generator, choices ...T) T { return choices[g.IntN(len(choices))] }

// streams returns the series of each source.
func (g generator) streams(sources []*source) map[*source][]*stream {
	all := map[*source][]*stream{}
	add := func(to *source, group string) *stream {
		s := &stream{name: metricName, group: group, id: fmt.Sprint(to.name, "_", len(all[to]))}
		if group == ordinaryGroup {
			s.group += "_" + s.id
		}
		if to.isExposed { // All series of a metric have one type there.
			s.name += "_" + s.id
		}
		all[to] = append(all[to], s)
		return s
	}

	for _, src := range sources {
		for _, era := range g.eras {
			g.fillOrdinary(add(src, ordinaryGroup), src, era, func(i int) series.Sample { return series.Sample{V: float64(3 * i)} })
			if src.hasHistograms {
				g.fillOrdinary(add(src, ordinaryGroup), src, era, ordinaryHistogram)
			}
			if src.isExposed { // It has no timestamps.
				break
			}
		}
		for range oddPerSource {
			g.fillOdd(add(src, fmt.Sprint("odd_", g.IntN(3))), src, g.oddValues)
		}
	}

	withHistograms := slices.DeleteFunc(slices.Clone(sources), func(s *source) bool { return !s.hasHistograms })
	for range widePerSeed {
		src := pick(g, withHistograms...)
		g.fillOdd(add(src, wideGroup), src, g.wideHistograms)
	}

	// An ordinary series may come before an odd one in a request, or after it.
	for _, src := range sources {
		streams := all[src]
		g.Shuffle(len(streams), func(i, j int) { streams[i], streams[j] = streams[j], streams[i] })
	}
	return all
}

func (g generator) fillOrdinary(s *stream, src *source, era time.Time, sample func(i int) series.Sample) {
	const interval = 15 * time.Second
	n := int(eraLength / interval)
	if src.isExposed {
		n = rounds
	}

	s.metadata = metadata{help: "An ordinary series."}
	for i := range n {
		one := sample(i)
		one.T = era.Add(time.Duration(i+1) * interval).UnixMilli()

		p := &s.parts[i*rounds/n]
		if len(p.samples) == 0 && src.hasExemplars {
			p.exemplars = []exemplar{{labels: []labels.Label{{Name: "trace", Value: fmt.Sprint(i)}}, t: one.T, value: 1}}
		}
		p.samples = append(p.samples, one)
	}
}

// fillOdd gives a series those of some values that its source can express, with timestamps, exemplars and metadata.
func (g generator) fillOdd(s *stream, src *source, values func() []series.Sample) {
	s.isDelta = src.hasDeltas && g.oneIn(3)
	s.metadata = metadata{
		kind: pick[int32](g, 0, 1, 2, 3, 4, 5, 7, 99, -1),
		help: pick(g, "", "Help.", "a\nb\\n\"\\", "\x00\u2028😀", "\xff", strings.Repeat("long ", 2000)),
		unit: pick(g, "", "", "seconds", "\xff"),
	}

	var samples []series.Sample
	for len(samples) < 2 {
		samples = values()
		g.setTimes(samples, s.group != wideGroup && !src.isExposed)
		for i := range samples {
			src.conform(s, &samples[i])
		}
		samples = slices.DeleteFunc(samples, func(one series.Sample) bool { return !src.canExpress(one) })
	}
	if src.isExposed {
		samples = samples[:min(len(samples), rounds)]
	}

	for i, one := range samples {
		p := &s.parts[i*rounds/len(samples)]
		if len(p.samples) == 0 && src.hasExemplars && g.oneIn(3) {
			p.exemplars = []exemplar{g.oddExemplar(src, one.T)}
		}
		p.samples = append(p.samples, one)
	}
}

// oddValues returns floats, histograms, or both in turn.
func (g generator) oddValues() []series.Sample {
	n := pick(g, 2, 5, 10, 20, 40, 130) // The last is more than a chunk holds.
	samples := g.oddHistograms(n)

	floatsOneIn := pick(g, 1, 1, 3, 20, math.MaxInt, math.MaxInt, math.MaxInt, math.MaxInt)
	oddOneIn, scale := pick(g, 1, 3, 20), pick(g, 1, 0.001, 1e-300, 1e15, 1e306)
	for i := range samples {
		switch {
		case !g.oneIn(floatsOneIn):
		case g.oneIn(oddOneIn):
			samples[i] = series.Sample{V: pick(g, g.oddFloat(), g.oddFloat(), g.oddFloat(), staleMarker, math.Copysign(0, -1))}
		default:
			samples[i] = series.Sample{V: float64(i) * scale}
		}
	}
	return samples
}

func (g generator) oddFloat() float64 {
	const nanWithPayload = 0xfff8_0000_dead_beef
	return pick(g, 0, -1, 0.1, 1.0/3, 5e-324, 1<<53+2, 1<<63, -1<<63, 1e18, 9.223372036854775e15, math.MaxFloat64, -math.MaxFloat64,
		math.Inf(1), math.Inf(-1), math.NaN(), math.Float64frombits(nanWithPayload), math.Float64frombits(g.Uint64()))
}

// setTimes spreads samples over an era. With disorder, some are out of order, repeat a timestamp, or have one far from the others.
func (g generator) setTimes(samples []series.Sample, disorder bool) {
	era := pick(g, g.eras...).UnixMilli()
	step := min(15_000, eraLength.Milliseconds()/int64(len(samples)))
	if disorder {
		step = pick(g, 1, step, step, eraLength.Milliseconds()/int64(len(samples)))
	}
	jitter := pick(g, 1, step)
	for i := range samples {
		samples[i].T = era + int64(i+1)*step - g.Int64N(jitter)
	}

	if disorder && g.oneIn(2) {
		for range 1 + len(samples)/4 {
			a, b := &samples[g.IntN(len(samples))], &samples[g.IntN(len(samples))]
			switch g.IntN(4) {
			case 0:
				a.T = b.T
			case 1:
				a.T = g.oddTime()
			default:
				a.T, b.T = b.T, a.T
			}
		}
	}

	const none, fixed, previous = 0, 1, 2
	starts := pick(g, none, none, fixed, previous, -1)
	for i := range samples {
		s := &samples[i]
		switch starts {
		case none:
		case fixed:
			s.ST = era - 1000
		case previous:
			s.ST = samples[max(i-1, 0)].T
		default:
			s.ST = pick(g, 0, era, s.T-1, s.T, s.T+1, g.oddTime())
		}
	}
}

// oddTime returns a timestamp at a boundary. Those that the retention and the tolerance decide on are clear of these limits.
func (g generator) oddTime() int64 {
	era := pick(g, g.eras...)
	midnight := era.Truncate(day).UnixMilli()
	return pick(g, 0, -1, math.MinInt64, math.MaxInt64, 1<<42, g.now.Add(2*futureTolerance).UnixMilli(), g.now.Add(-retention-2*day).UnixMilli(),
		g.now.Add(futureTolerance/2).UnixMilli(), era.UnixMilli(), era.Add(eraLength/2).UnixMilli(), midnight-1, midnight, midnight+1)
}

// oddExemplar returns an exemplar for a sample at t. It is often older than the previous one.
func (g generator) oddExemplar(src *source, t int64) exemplar {
	e := exemplar{t: pick(g, t, t, t-eraLength.Milliseconds(), g.eras[0].UnixMilli(), g.oddTime()), value: g.oddFloat()}
	trace := labels.Label{Name: "trace", Value: pick(g, "abc", "", "a\"\\\n😀", strings.Repeat("é", maxExemplarRunes-len("trace")), strings.Repeat("x", 200))}
	e.labels = pick(g, nil, []labels.Label{trace}, []labels.Label{trace}, []labels.Label{{Name: "z", Value: "1"}, {Name: "__name__", Value: "a"}})

	switch {
	case src.hasRawExemplars && g.oneIn(4):
		e.labels = pick(g, []labels.Label{trace, trace}, []labels.Label{{Value: "a"}}, []labels.Label{{Name: "trace", Value: "\xff"}})
	case !src.hasRawExemplars && !fitsNanoseconds(e.t):
		e.t = g.now.UnixMilli()
	}
	return e
}

// fitsNanoseconds reports whether a timestamp is positive, also in nanoseconds.
func fitsNanoseconds(t int64) bool { return t > 0 && t < math.MaxInt64/int64(time.Millisecond) }
