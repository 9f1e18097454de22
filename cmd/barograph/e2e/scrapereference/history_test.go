package scrapereference

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/value"
)

// sample is a stored sample of either side.
type sample struct {
	labels labels.Labels
	t      int64
	value  string
}

const stale = "ends"

// valueOf returns a value as text. Histograms with the same buckets have the same text, whatever their spans.
func valueOf(v float64, h *histogram.FloatHistogram) string {
	switch {
	case h != nil && value.IsStaleNaN(h.Sum), h == nil && value.IsStaleNaN(v):
		return stale
	case h != nil:
		h = h.Copy().Compact(0)
		h.CounterResetHint = histogram.UnknownCounterReset
		return fmt.Sprintf("%s schema=%d zero=%g bounds=%v", h, h.Schema, h.ZeroThreshold, h.CustomValues)
	}
	return strconv.FormatFloat(v, 'g', -1, 64)
}

// ownerOf returns the job of a sample: that of its label, or the job whose name begins the metric's name.
func ownerOf(s sample, jobs map[string]bool) string {
	if job := s.labels.Get("job"); jobs[job] {
		return job
	}
	for job := range jobs {
		if strings.HasPrefix(s.labels.Get(model.MetricNameLabel), job+"_") {
			return job
		}
	}
	return "none"
}

// scraped is a scrape of a target, numbered from 0.
type scraped struct {
	target labels.Labels // labels of the series up, without its name
	number int
}

// stories returns a line for each stored sample, by job. A line begins with the number of the scrape, or with the
// timestamp of a sample that has its own.
func stories(samples []sample, jobs map[string]bool) map[string][]string {
	of := map[string][]sample{}
	for _, s := range samples {
		job := ownerOf(s, jobs)
		of[job] = append(of[job], s)
	}
	all := map[string][]string{}
	for job, samples := range of {
		all[job] = story(samples)
	}
	return all
}

func story(samples []sample) []string {
	scrapes := scrapesOf(samples)
	type line struct {
		number int
		text   string
	}
	var lines []line
	for _, s := range samples {
		number, when := -1, fmt.Sprint("at ", s.t)
		for _, at := range scrapes[s.t] {
			if number < 0 || includes(s.labels, at.target) {
				number, when = at.number, fmt.Sprint("scrape ", at.number)
			}
		}
		v := s.value
		if s.labels.Get(model.MetricNameLabel) == "scrape_duration_seconds" && v != stale {
			v = "some"
		}
		lines = append(lines, line{number, when + ": " + s.labels.String() + " " + v})
	}
	slices.SortFunc(lines, func(a, b line) int {
		return cmp.Or(cmp.Compare(a.number, b.number), strings.Compare(a.text, b.text))
	})
	texts := make([]string, len(lines))
	for i, l := range lines {
		texts[i] = l.text
	}
	return texts
}

// scrapesOf returns the scrapes by their timestamps.
func scrapesOf(samples []sample) map[int64][]scraped {
	times := map[string][]int64{}
	targets := map[string]labels.Labels{}
	for _, s := range samples {
		if s.labels.Get(model.MetricNameLabel) == "up" {
			key := s.labels.String()
			times[key] = append(times[key], s.t)
			targets[key] = labels.NewBuilder(s.labels).Del(model.MetricNameLabel).Labels()
		}
	}
	scrapes := map[int64][]scraped{}
	for key, ts := range times {
		slices.Sort(ts)
		for n, t := range ts {
			scrapes[t] = append(scrapes[t], scraped{targets[key], n})
		}
	}
	return scrapes
}

// includes reports whether ls has all labels of target.
func includes(ls, target labels.Labels) bool {
	all := true
	target.Range(func(l labels.Label) { all = all && ls.Get(l.Name) == l.Value })
	return all
}

// before returns the lines of a story up to a scrape, and all lines of samples with timestamps of their own.
func before(story []string, scrape int) []string {
	var kept []string
	for _, line := range story {
		var n int
		if _, err := fmt.Sscanf(line, "scrape %d:", &n); err != nil || n < scrape {
			kept = append(kept, line)
		}
	}
	return kept
}

// same fails with the lines that only one side has.
func same(t *testing.T, prometheus, node []string) {
	t.Helper()
	if len(prometheus) == 0 {
		t.Error("Prometheus has no samples to compare with")
	}
	differences := ""
	for _, side := range []struct {
		name       string
		own, other []string
	}{{"Prometheus", prometheus, node}, {"the node", node, prometheus}} {
		left := slices.Clone(side.other)
		for _, line := range side.own {
			if i := slices.Index(left, line); i >= 0 {
				left = slices.Delete(left, i, i+1)
			} else {
				differences += "\n" + side.name + " alone: " + line
			}
		}
	}
	if differences != "" {
		t.Error(differences)
	}
}
