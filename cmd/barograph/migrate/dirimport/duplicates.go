package dirimport

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/promdata"
	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxProbes is how many series of a directory are looked up on the server, and maxProbesOfMetric how many of one metric.
	maxProbes, maxProbesOfMetric = 100, 5
	// maxScanned is how many series of a block or a log are read to find those.
	maxScanned = 100_000

	importAsTheyAre = "--no-keep-external-labels"
)

// checkExternalLabels refuses to import a directory of Prometheus whose series the server has with further labels, as it does after
// remote write. Each series would be stored twice. Unlike a running server, a directory does not state its external labels, and
// another Prometheus may have the same series, so only the user can tell whose labels those are.
func (im *importer) checkExternalLabels(ctx context.Context) error {
	if im.RemoveExternalLabels || len(im.readers) == 0 {
		return nil
	}
	unchecked := func(err error) error {
		return fmt.Errorf("cannot check whether the server has these series with external labels, which needs the role read: %w; "+
			"add %s, and if this Prometheus has sent samples by remote write, --label for each of its external labels", err, importAsTheyAre)
	}

	names, err := im.Server.LabelValues(ctx, model.MetricNameLabel, `{__name__!=""}`)
	if err != nil {
		return unchecked(err)
	}
	for i, r := range im.readers {
		probes, err := im.chooseProbes(ctx, r, names)
		if err != nil {
			return err
		}
		if len(probes) == 0 {
			continue
		}

		onServer, err := im.Server.Series(ctx, selectorsOf(probes))
		if err != nil {
			return unchecked(err)
		}
		// The server adds forced labels by itself, and the user has given up the dropped ones.
		if extra := commonExtraLabels(probes, onServer, slices.Concat(im.target.ForcedLabels, im.DropLabels)); !extra.IsEmpty() {
			return fmt.Errorf("the server has the series of %s with the additional labels %s, so the import would store a second copy of them. "+
				"If these are the external labels of that Prometheus, add %s. If they belong to other series, add %s",
				oneLine(im.prometheus[i].Path()), oneLine(extra.String()), oneLine(labelFlags(extra)), importAsTheyAre)
		}
	}
	return nil
}

// chooseProbes returns some series of a directory's last day whose metrics the server has. Their order is that of their
// fingerprints, so they come from all targets.
func (im *importer) chooseProbes(ctx context.Context, r *promdata.Reader, serverMetrics []string) (probes []labels.Labels, _ error) {
	var extents []extent
	for _, e := range r.Extents() {
		extents = append(extents, extent{Span: e.Span})
	}
	if extents = within(extents, im.span); len(extents) == 0 || len(serverMetrics) == 0 {
		return nil, nil
	}
	end := total(extents).Maxt

	wanted := map[string]int{}
	for _, name := range serverMetrics {
		wanted[name] = maxProbesOfMetric
	}
	seen := map[series.Fingerprint]bool{}
	for _, run := range r.Read(ctx, series.Span{Mint: end - dayMillis + 1, Maxt: end}) {
		scanned := 0
		for s, err := range run.Series {
			if err != nil {
				return nil, err
			}
			if name := string(s.Labels.Get(model.MetricNameLabel)); wanted[name] > 0 && !seen[s.Fingerprint] {
				wanted[name]--
				seen[s.Fingerprint] = true
				probes = append(probes, s.Labels.Labels(&labels.ScratchBuilder{}).Copy())
			}
			if len(probes) == maxProbes {
				return probes, nil
			}
			if scanned++; scanned == maxScanned {
				break
			}
		}
	}
	return probes, nil
}

// selectorsOf returns a selector for each label set, which also matches the series with further labels.
func selectorsOf(all []labels.Labels) (selectors []string) {
	for _, ls := range all {
		var matchers []*labels.Matcher
		ls.Range(func(l labels.Label) {
			matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value))
		})
		selectors = append(selectors, urlsource.Selector(matchers))
	}
	return selectors
}

// commonExtraLabels returns the additional labels with which the server has most of the probes that it has at all. One metric that
// has gained a label is no evidence if the others have not.
func commonExtraLabels(probes, onServer []labels.Labels, ignored []string) labels.Labels {
	found, votes, extras := 0, map[string]int{}, map[string]labels.Labels{}
	for _, probe := range probes {
		own := map[string]labels.Labels{}
		for _, ls := range onServer {
			if extra, ok := labelsBeyond(ls, probe, ignored); ok {
				own[extra.String()] = extra
			}
		}

		found += min(len(own), 1)
		for key, extra := range own {
			if !extra.IsEmpty() {
				votes[key]++
				extras[key] = extra
			}
		}
	}
	if len(votes) == 0 {
		return labels.EmptyLabels()
	}

	best := slices.MaxFunc(slices.Sorted(maps.Keys(votes)), func(a, b string) int { return cmp.Compare(votes[a], votes[b]) })
	if 2*votes[best] <= found {
		return labels.EmptyLabels()
	}
	return extras[best]
}

// labelsBeyond returns the labels that ls has in addition to all those of base, and false if it lacks any of these.
func labelsBeyond(ls, base labels.Labels, ignored []string) (extra labels.Labels, ok bool) {
	b := labels.NewBuilder(ls).Del(ignored...)
	ok = true
	base.Range(func(l labels.Label) {
		ok = ok && ls.Get(l.Name) == l.Value
		b.Del(l.Name)
	})
	if !ok {
		return labels.EmptyLabels(), false
	}
	return b.Labels(), true
}

// labelFlags returns the flags that add labels.
func labelFlags(ls labels.Labels) string {
	var flags []string
	ls.Range(func(l labels.Label) { flags = append(flags, fmt.Sprintf("--label=%s=%q", l.Name, l.Value)) })
	return strings.Join(flags, " ")
}
