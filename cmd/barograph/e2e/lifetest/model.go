package lifetest

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/series"
)

// A key identifies a series, regardless of the labels that its source adds.
type key struct {
	name, group, id string
	isDelta         bool
}

func keyOf(l labels.Labels) key {
	return key{name: l.Get("__name__"), group: l.Get("group"), id: l.Get("id"), isDelta: l.Get(series.TemporalityLabel) == series.Delta}
}

func (k key) String() string {
	return fmt.Sprintf("%s{group=%q,id=%q} (delta: %t)", k.name, k.group, k.id, k.isDelta)
}

func (k key) isOrdinary() bool { return strings.HasPrefix(k.group, ordinaryGroup) }

// A stored sample is one that was read back.
type stored struct {
	series.Sample
	content string // see contentOf
}

func newStored(s series.Sample) stored { return stored{s, contentOf(s)} }

// contents has the samples of each series, in the order of time.
type contents map[key][]stored

// keys returns the series that are in any of some maps, in a stable order.
func keys[A, B any](a map[key]A, b map[key]B) []key {
	all := slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b))
	slices.SortFunc(all, func(a, b key) int { return cmp.Compare(a.String(), b.String()) })
	return slices.Compact(all)
}

// A candidate is a sample that a node may have stored.
type candidate struct {
	stored
	isRequired bool
}

// An expectation is what may be stored for a series.
type expectation struct {
	candidates []candidate
	// sent is the input, for the report of a failure.
	sent []series.Sample
	// isUntimed is set if the node chooses the timestamps. It may then repeat samples, and add stale markers.
	isUntimed bool
}

// expect notes the parts of a request, and checks the response to it.
func (l *life) expect(src *source, streams []*stream, round int, refusal string) {
	var strictest duty
	var cause string
	isExplained := false
	add := func(v verdict, what func() string) {
		if v.duty > strictest {
			strictest, cause = v.duty, what()
		}
		isExplained = isExplained || v.duty != mustAccept && strings.Contains(refusal, v.reason)
	}

	for _, s := range streams {
		k := keyOf(s.labels())
		e := l.expected[k]
		e.isUntimed, e.sent = src.isExposed, append(e.sent, s.parts[round].samples...)

		for _, sample := range s.parts[round].samples {
			verdicts := src.verdicts(sample, l.now)
			for _, v := range verdicts {
				add(v, func() string { return fmt.Sprint(k, " ", describe(sample)) })
			}
			if d := max(verdicts[0].duty, verdicts[1].duty); d != mustRefuse {
				e.candidates = append(e.candidates, src.candidate(sample, d == mustAccept || refusal == ""))
			}
		}
		for _, one := range s.parts[round].exemplars {
			add(exemplarVerdict(one, l.now), func() string { return fmt.Sprintf("%v exemplar %+v", k, one) })
		}
		l.expected[k] = e
	}

	if refusal != "" {
		l.opts.Note("%s, round %d: %.2000s", src.name, round, refusal)
	}
	switch {
	case refusal == "" && strictest == mustRefuse:
		l.fail("%s, round %d: there is no error for %s", src.name, round, cause)
	case refusal != "" && !isExplained:
		l.fail("%s, round %d: nothing in the request justifies this error: %.2000s", src.name, round, refusal)
	}
}

// verdicts returns those on the timestamp and on the value of a sample.
func (src *source) verdicts(s series.Sample, now time.Time) (v [2]verdict) {
	v[1] = verdict{histogramDuty(s), "histogram"}
	if !src.isExposed {
		v[0] = timeVerdict(s.T, now)
	} else if v[1].duty == mustRefuse {
		v[1].duty = max(mayRefuse, histogramDuty(compact(s)))
	}
	if src.isStored {
		v[1] = verdict{storedDuty(s), "bad-chunk"}
	}
	return v
}

// candidate returns the form in which a sample is stored.
func (src *source) candidate(s series.Sample, isRequired bool) candidate {
	if src.isStored || s.Kind() == series.Float {
		return candidate{newStored(s), isRequired}
	}

	if src.isExposed && histogramDuty(s) == mustRefuse {
		s = compact(s)
	}
	normal, _ := normalize(s) // Only the marker of a stale histogram matters, and others were refused.
	if f := fieldsOf(s); *f.threshold == 0 && *f.schema != histogram.CustomBucketsSchema {
		*fieldsOf(normal).threshold = src.zeroThreshold
	}
	return candidate{newStored(normal), isRequired}
}

// adopt compares what a node has with what was sent. From then on, the nodes must have exactly that.
func (l *life) adopt() {
	l.model = l.readChunks(l.anyNode()).contents
	for _, k := range keys(l.model, l.expected) {
		got := l.model[k]
		e, isExpected := l.expected[k]

		switch {
		case isExpected:
			l.compareWithSent(k, got, e)
		case !strings.HasPrefix(k.name, recordedPrefix):
			l.fail("%v was never sent", k)
		}
		if strings.HasPrefix(k.name, recordedPrefix) {
			l.checkRecorded(k, got)
		}
	}
}

func (l *life) compareWithSent(k key, got []stored, e expectation) {
	for _, s := range got {
		wasSent := slices.ContainsFunc(e.candidates, func(c candidate) bool {
			return c.content == s.content && (e.isUntimed || c.T == s.T && (c.ST == s.ST || s.Stale()))
		})
		if !wasSent && (!e.isUntimed || !s.Stale()) {
			l.fail("%v has a sample that was not sent, or had to be refused: %s", k, describe(s.Sample))
			l.noteSent(k)
			return
		}
	}

	for _, c := range e.candidates {
		// Of several samples with one timestamp, any one may be kept.
		isStored := slices.ContainsFunc(got, func(s stored) bool {
			return e.isUntimed && s.content == c.content || !e.isUntimed && s.T == c.T
		})
		if c.isRequired && !isStored {
			l.fail("%v lacks the sample %s", k, describe(c.Sample))
			l.noteSent(k)
			return
		}
	}
}

// noteSent adds the input of a series to the report of a failure.
func (l *life) noteSent(k key) {
	var text strings.Builder
	for _, s := range l.expected[k].sent {
		text.WriteString("\n\t" + describe(s))
	}
	l.opts.Note("%v was sent as%s", k, &text)
}

// A view says what a reader returns of the model.
type view struct {
	name                     string
	lacksStarts, lacksDeltas bool
	// lacksNegativeZero is set for Prometheus' protobuf messages, which leave out all floats that equal 0.
	lacksNegativeZero bool
	// isQuery is set if histograms are returned in a form that PromQL can compute with.
	isQuery bool
	// hasResets is set if windows of floats also yield the values around their resets, at estimated times.
	hasResets bool
	// maxt is the time of the last samples that it returns; 0 is no limit.
	maxt int64
}

// compare checks what a reader has returned against the model.
func (l *life) compare(v view, all contents) {
	for _, k := range keys(all, l.model) {
		want, got := l.model[k], all[k]
		if v.lacksDeltas && k.isDelta {
			want = nil
		}
		if v.maxt != 0 {
			want = slices.DeleteFunc(slices.Clone(want), func(s stored) bool { return s.T > v.maxt })
		}

		if problem := v.difference(k, want, got, l.window); problem != "" {
			l.fail("%s: %v %s", v.name, k, problem)
			l.noteSent(k)
		}
	}
}

// withoutNegativeZero returns the content of a sample whose value or sum has lost its sign, if it is zero.
func withoutNegativeZero(s series.Sample) string {
	switch {
	case s.H != nil && s.H.Sum == 0:
		s.H = s.H.Copy()
		s.H.Sum = 0
	case s.FH != nil && s.FH.Sum == 0:
		s.FH = s.FH.Copy()
		s.FH.Sum = 0
	case s.V == 0:
		s.V = 0
	}
	return contentOf(s)
}

// difference says what is wrong with the samples of a series that was downsampled to a window, or is raw if that is 0.
func (v view) difference(k key, want, got []stored, window time.Duration) string {
	// Delta histograms are added up, and the windows of other deltas need no start timestamps.
	if window != 0 && k.isDelta {
		v.lacksStarts = true
		isHistogram := func(s stored) bool { return s.Kind() != series.Float }
		if a, b := observations(want), observations(got); !isClose(a, b) {
			return fmt.Sprintf("has %g observations instead of %g", b, a)
		}
		want, got = slices.DeleteFunc(slices.Clone(want), isHistogram), slices.DeleteFunc(slices.Clone(got), isHistogram)
	}

	for i, s := range got {
		at, found := slices.BinarySearchFunc(want, s.T, byTime)
		switch {
		case i > 0 && s.T <= got[i-1].T:
			return "has a sample out of order " + describe(s.Sample)
		case v.hasResets && window != 0 && s.Kind() == series.Float && (!found || !endsWindow(want[at:], window)):
		case !found:
			return "has an additional sample " + describe(s.Sample)
		case v.isQuery && isRepairOf(s, want[at]):
		case v.lacksNegativeZero && s.content != want[at].content && s.content == withoutNegativeZero(want[at].Sample):
		case s.content != want[at].content || !v.lacksStarts && !isSameStart(s, want[at], window):
			return fmt.Sprintf("has the sample\n\t%s instead of\n\t%s", describe(s.Sample), describe(want[at].Sample))
		}
	}

	for i, s := range want {
		_, found := slices.BinarySearchFunc(got, s.T, byTime)
		if !found && (window == 0 || endsWindow(want[i:], window)) {
			return "lacks the sample " + describe(s.Sample)
		}
	}
	return ""
}

// isRepairOf reports whether a query has changed only the threshold or the buckets of a histogram that no new sample could have.
func isRepairOf(got, want stored) bool {
	if got.content == want.content || want.Kind() == series.Float || got.Kind() != want.Kind() {
		return false
	}

	a, b := floatsOf(got.Sample), floatsOf(want.Sample)
	needsRepair := histogramDuty(want.Sample) != mustAccept || b.ZeroThreshold < 0
	return needsRepair && a.ZeroThreshold >= 0 && indexDuty(got.Sample) == mustAccept && isClose(a.Count, b.Count) && isClose(a.Sum, b.Sum)
}

// isSameStart allows a window to mark a restart inside it, by giving its first sample its own time as the start.
func isSameStart(got, want stored, window time.Duration) bool {
	return got.ST == want.ST || got.Stale() || window != 0 && got.ST == got.T
}

func byTime(s stored, t int64) int { return cmp.Compare(s.T, t) }

// endsWindow reports whether the first of some samples is the last one of its window, apart from stale markers. A window
// includes its end.
func endsWindow(samples []stored, window time.Duration) bool {
	number := func(s stored) int64 { return (s.T - 1) / window.Milliseconds() }
	first := samples[0]
	return !first.Stale() && !slices.ContainsFunc(samples[1:], func(s stored) bool { return !s.Stale() && number(s) == number(first) })
}

// observations adds up the counts of histograms.
func observations(samples []stored) (total float64) {
	for _, s := range samples {
		if s.Kind() != series.Float && !s.Stale() {
			total += floatsOf(s.Sample).Count
		}
	}
	return total
}

// isClose reports whether two results differ at most by rounding.
func isClose(a, b float64) bool {
	return a == b || math.IsNaN(a) && math.IsNaN(b) || math.Abs(a-b) <= 1e-9*min(math.Abs(a), math.Abs(b))
}
