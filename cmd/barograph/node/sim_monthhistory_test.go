package node

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// The history of an aged month consists of bursts: single hours, some days apart, in which the metric "aged" was scraped.
const (
	oldestBurst    = 140 * oneDay
	burstInterval  = 9 * oneDay
	burstLength    = time.Hour
	agedScrape     = 15 * time.Second
	agedWindow     = 5 * time.Minute
	lastingSeries  = 6 // are in every burst
	seriesPerBurst = 4 // are only in one
)

// agedHistory is the model of the metric "aged". Its series are numbered.
type agedHistory struct {
	bursts  []period
	written time.Time

	mu struct {
		sync.Mutex
		deleted map[int]time.Time // when a deletion was acknowledged; zero while it is in progress
	}
}

func newAgedHistory(now time.Time) *agedHistory {
	h := &agedHistory{}
	h.mu.deleted = map[int]time.Time{}
	for age := oldestBurst; age > maxLateness; age -= burstInterval {
		// Every other burst spans midnight, and one of these the end of a month.
		hours := []time.Duration{24, 12}[len(h.bursts)%2]
		from := now.Truncate(oneDay).Add(hours*time.Hour - age - burstLength/2)
		h.bursts = append(h.bursts, period{from, from.Add(burstLength)})
	}
	return h
}

// agedValue is a whole number, so that sums are exact. It rises, and is reset about twice in a burst.
func agedValue(id int, t int64) float64 { return float64((t/1000 + int64(id)*97) % 1999) }

func agedLabels(id int) series.Labels {
	return series.FromStrings("__name__", "aged", "id", strconv.Itoa(id), "team", teamOf(id))
}

// timestamps returns those of each series within a left-open range, deleted or not.
func (h *agedHistory) timestamps(p period) map[int][]int64 {
	all := map[int][]int64{}
	for i, burst := range h.bursts {
		if !burst.to.After(p.from) || !p.to.After(burst.from) {
			continue
		}
		for slot := range lastingSeries + seriesPerBurst {
			id := slot
			if slot >= lastingSeries {
				id += i * seriesPerBurst
			}

			// The first series is scraped exactly at the borders of windows and days.
			first := burst.from.Add(agedScrape - time.Duration(slot)*time.Second)
			for at := first; !at.After(burst.to); at = at.Add(agedScrape) {
				if at.After(p.from) && !at.After(p.to) {
					all[id] = append(all[id], at.UnixMilli())
				}
			}
		}
	}
	return all
}

func agedValues(id int, timestamps []int64) []float64 {
	values := make([]float64, len(timestamps))
	for i, t := range timestamps {
		values[i] = agedValue(id, t)
	}
	return values
}

func (h *agedHistory) noteDeletion(id int, acknowledged time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.mu.deleted[id] = acknowledged
}

// deletion reports whether a read that began at some time may lack a series, and whether it must.
func (h *agedHistory) deletion(id int, began time.Time) (may, must bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	at, may := h.mu.deleted[id]
	return may, !at.IsZero() && began.Sub(at) >= seenAfter
}

// agedFunction is a function of PromQL that is exact over whole windows.
type agedFunction struct {
	name string
	of   func(values []float64) float64
}

var (
	agedSum       = agedFunction{"sum_over_time", sumOfValues}
	agedFunctions = []agedFunction{
		agedSum,
		{"count_over_time", func(values []float64) float64 { return float64(len(values)) }},
		{"min_over_time", slices.Min[[]float64]},
		{"max_over_time", slices.Max[[]float64]},
		{"last_over_time", func(values []float64) float64 { return values[len(values)-1] }},
	}
)

func sumOfValues(values []float64) (sum float64) {
	for _, v := range values {
		sum += v
	}
	return sum
}

// agedQuery applies a function to whole windows of the history, as a team or as the operator.
type agedQuery struct {
	function agedFunction
	over     period
	team     string
}

// compare returns what is wrong with the result of a query, which has a value for each series.
func (h *agedHistory) compare(q agedQuery, got map[int]float64, began time.Time) (wrong []string) {
	want := h.timestamps(q.over)
	for id, value := range got {
		_, deleted := h.deletion(id, began)
		switch {
		case !mayRead(q.team, id):
			wrong = append(wrong, fmt.Sprintf("series %d is outside the scope", id))
		case deleted || want[id] == nil:
			wrong = append(wrong, fmt.Sprintf("series %d should not exist; deleted: %t", id, deleted))
		default:
			if right := q.function.of(agedValues(id, want[id])); value != right {
				wrong = append(wrong, fmt.Sprintf("series %d has %v instead of %v", id, value, right))
			}
		}
	}

	for id := range want {
		_, found := got[id]
		if mayLack, _ := h.deletion(id, began); !found && !mayLack && mayRead(q.team, id) {
			wrong = append(wrong, fmt.Sprintf("series %d is missing", id))
		}
	}
	slices.Sort(wrong)
	return wrong
}

// agedBackup has what a backup holds of each series. A raw sample is a window of its own.
type agedBackup map[int][]agedSpan

type agedSpan struct {
	first, last int64
	sum         float64
}

func (b agedBackup) add(s chunk.Series) error {
	id, err := strconv.Atoi(string(s.Labels.Get("id")))
	if err != nil {
		return err
	}
	for _, c := range s.Chunks {
		if c.Enc == chunk.Windows {
			windows, err := chunk.AppendWindows(nil, c)
			if err != nil {
				return err
			}
			for _, w := range windows {
				b[id] = append(b[id], agedSpan{w.FirstT, w.LastT, w.Sum})
			}
			continue
		}

		timestamps, values, err := chunk.Decode(nil, nil, c)
		if err != nil {
			return err
		}
		for i, t := range timestamps {
			b[id] = append(b[id], agedSpan{t, t, values[i]})
		}
	}
	return nil
}

// sums returns the result of agedSum. A sample counts once, even if the backup has it both raw and in a window.
func (b agedBackup) sums(p period) map[int]float64 {
	sums := map[int]float64{}
	for id, spans := range b {
		slices.SortFunc(spans, func(x, y agedSpan) int { return cmp.Or(cmp.Compare(x.first, y.first), cmp.Compare(y.last, x.last)) })
		counted := p.from.UnixMilli()
		for _, s := range spans {
			if s.first > counted {
				sums[id] += s.sum
				counted = s.last
			}
		}
	}
	return sums
}
