package dirimport

import (
	"context"
	"fmt"
	"regexp"
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/urlsource"
)

// chooseExternalLabels keeps those of the source's external labels with which the server already has its series, as it does after
// remote write. Otherwise each series would be stored twice.
func (im *importer) chooseExternalLabels(ctx context.Context) error {
	external := im.source.RemovedLabels()
	var kept []string
	for name := range external.Map() {
		if im.RemoveExternalLabels || im.Labels.Has(name) || slices.Contains(im.DropLabels, name) {
			continue
		}
		has, err := im.serverHasSourceWith(ctx, external, name)
		if err != nil {
			return fmt.Errorf("cannot check whether the server has these series with the source's external labels %s, which needs the role read: %w; "+
				"use --keep-external-labels if the source has sent it samples by remote write, and otherwise --no-keep-external-labels", oneLine(external.String()), err)
		}
		if has {
			kept = append(kept, name)
		}
	}

	if len(kept) > 0 {
		im.source.KeepLabels(kept)
		fmt.Fprintf(im.Out, "Its external labels %s are kept, because the server has its series with them.\n", oneLine(external.MatchLabels(true, kept...).String()))
	}
	if removed := im.source.RemovedLabels(); !removed.IsEmpty() {
		fmt.Fprintf(im.Out, "Its external labels %s are removed; --keep-external-labels keeps them.\n", oneLine(removed.String()))
	}
	return nil
}

// serverHasSourceWith reports whether the server has series of the source that have got one of its external labels.
func (im *importer) serverHasSourceWith(ctx context.Context, external labels.Labels, name string) (bool, error) {
	// Other senders may share some external labels. The server may lack some, such as the replica label of an HA pair.
	labelled := []*labels.Matcher{labels.MustNewMatcher(labels.MatchEqual, name, external.Get(name))}
	for other, value := range external.Map() {
		labelled = append(labelled, labels.MustNewMatcher(labels.MatchRegexp, other, regexp.QuoteMeta(value)+"|"))
	}

	for _, identifying := range []string{model.MetricNameLabel, model.InstanceLabel} {
		onServer, err := im.Server.LabelValues(ctx, identifying, urlsource.Selector(labelled))
		if err != nil || len(onServer) == 0 {
			return identifying == model.InstanceLabel, err // The results of rules may have no instance.
		}
		inSource, err := im.source.LabelValues(ctx, identifying, nil)
		if err != nil {
			return false, err
		}

		// A metric that has the label in the source too proves nothing.
		var stored []string
		if identifying == model.MetricNameLabel {
			if stored, err = im.source.LabelValues(ctx, identifying, labelled[:1]); err != nil {
				return false, err
			}
		}
		if !haveCommon(onServer, inSource, stored) {
			return false, nil
		}
	}
	return true, nil
}

// haveCommon reports whether two lists share a value other than the excluded ones.
func haveCommon(a, b, excluded []string) bool {
	candidates := map[string]bool{}
	for _, value := range a {
		candidates[value] = true
	}
	for _, value := range excluded {
		delete(candidates, value)
	}
	return slices.ContainsFunc(b, func(value string) bool { return candidates[value] })
}
