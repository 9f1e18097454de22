package scrapereference

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// targets returns a line for each active target, a line for each target that relabelling dropped, and the number of
// these.
func (p *peer) targets() []string {
	var lines []string
	b := labels.NewBuilder(labels.EmptyLabels())
	for pool, targets := range p.scraping.TargetsActive() {
		for _, t := range targets {
			lines = append(lines, activeLine(pool, t.Labels(b).String(), t.DiscoveredLabels(b).String(), t.URL().String(), string(t.Health()),
				t.GetValue(model.ScrapeIntervalLabel), t.GetValue(model.ScrapeTimeoutLabel), t.LastError() != nil, t.LastScrapeDuration().Seconds()))
		}
	}
	for pool, targets := range p.scraping.TargetsDropped() {
		for _, t := range targets {
			lines = append(lines, pool+" drops "+t.DiscoveredLabels(b).String())
		}
	}
	for pool, n := range p.scraping.TargetsDroppedCounts() {
		lines = append(lines, fmt.Sprintf("%s drops %d", pool, n))
	}
	slices.Sort(lines)
	return lines
}

func activeLine(pool, ls, discovered, target, health, interval, timeout string, failed bool, took float64) string {
	return fmt.Sprintf("%s: %s from %s at %s is %s, every %s within %s, error: %t, took long: %t", pool, ls, discovered, target, health, interval, timeout, failed, took > 10)
}

func (o *ours) targets(t *testing.T) []string {
	t.Helper()
	var data struct {
		ActiveTargets []struct {
			DiscoveredLabels, Labels                                                labels.Labels
			ScrapePool, ScrapeURL, LastError, Health, ScrapeInterval, ScrapeTimeout string
			LastScrapeDuration                                                      float64
		}
		DroppedTargets []struct {
			DiscoveredLabels labels.Labels
			ScrapePool       string
		}
		DroppedTargetCounts map[string]int
	}
	o.get(t, "/api/v1/targets", nil, &data)
	var lines []string
	for _, a := range data.ActiveTargets {
		lines = append(lines, activeLine(a.ScrapePool, a.Labels.String(), a.DiscoveredLabels.String(), a.ScrapeURL, a.Health,
			a.ScrapeInterval, a.ScrapeTimeout, a.LastError != "", a.LastScrapeDuration))
	}
	for _, d := range data.DroppedTargets {
		lines = append(lines, d.ScrapePool+" drops "+d.DiscoveredLabels.String())
	}
	for pool, n := range data.DroppedTargetCounts {
		lines = append(lines, fmt.Sprintf("%s drops %d", pool, n))
	}
	slices.Sort(lines)
	return lines
}

// metadata returns a line for each metric family of each target.
func (p *peer) metadata() []string {
	var lines []string
	b := labels.NewBuilder(labels.EmptyLabels())
	for _, targets := range p.scraping.TargetsActive() {
		for _, t := range targets {
			for _, m := range t.ListMetadata() {
				lines = append(lines, fmt.Sprintf("%s %s %s %q %q", t.Labels(b), m.MetricFamily, cmp.Or(string(m.Type), "unknown"), m.Help, m.Unit))
			}
		}
	}
	slices.Sort(lines)
	return lines
}

func (o *ours) metadata(t *testing.T) []string {
	t.Helper()
	var data []struct {
		Target                   labels.Labels
		Metric, Type, Help, Unit string
	}
	o.get(t, "/api/v1/targets/metadata", nil, &data)
	var lines []string
	for _, m := range data {
		lines = append(lines, fmt.Sprintf("%s %s %s %q %q", m.Target, m.Metric, m.Type, m.Help, m.Unit))
	}
	slices.Sort(lines)
	return lines
}

// exemplars returns a line for each exemplar. An exemplar without a timestamp gets that of the scrape, which is left
// out.
func (p *peer) exemplars() []string {
	p.recorder.mu.Lock()
	defer p.recorder.mu.Unlock()
	var lines []string
	for _, s := range p.recorder.series {
		for _, e := range s.exemplars {
			lines = append(lines, exemplarLine(s.labels, e.Labels, e.Value, e.Ts))
		}
	}
	return distinct(lines)
}

func (o *ours) exemplars(t *testing.T) []string {
	t.Helper()
	var data []struct {
		SeriesLabels labels.Labels
		Exemplars    []struct {
			Labels    labels.Labels
			Value     string
			Timestamp float64
		}
	}
	now := time.Now()
	o.get(t, "/api/v1/query_exemplars", url.Values{
		"query": {`{__name__=~".+"}`}, "start": {fmt.Sprint(now.Add(-time.Hour).Unix())}, "end": {fmt.Sprint(now.Add(time.Hour).Unix())},
	}, &data)
	var lines []string
	for _, s := range data {
		for _, e := range s.Exemplars {
			v, err := strconv.ParseFloat(e.Value, 64)
			if err != nil {
				t.Fatal(err)
			}
			lines = append(lines, exemplarLine(s.SeriesLabels, e.Labels, v, int64(e.Timestamp*1000+0.5)))
		}
	}
	return distinct(lines)
}

func exemplarLine(series, ls labels.Labels, v float64, _ int64) string {
	return fmt.Sprintf("%s %s %g", series, ls, v)
}

func distinct(lines []string) []string {
	slices.Sort(lines)
	return slices.Compact(lines)
}
