package ruler

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/panics"
)

// The region label is added by global queries and is not stored. An expression that selects on it works in a query over all
// regions, but as a local rule it finds nothing, and has no error. Such a rule gets a warning.

const (
	// labelCheckInterval is how often a group with warnings is checked again. Others are checked ten times less often.
	labelCheckInterval = time.Minute
	// labelCheckTimeout limits a group's check, which delays its alerts.
	labelCheckTimeout = 2 * time.Second
)

// labelCheck is the state of a runner's check for the region label.
type labelCheck struct {
	label  string
	next   time.Time
	warned map[rules.ID]bool
}

// regionLabelWarning returns the text of the warning.
func regionLabelWarning(label string) string {
	return fmt.Sprintf("The rule selects on the label %q, which the stored series do not have. It reads only this region; "+
		"to read all regions with that label, make its group global.", label)
}

// checkRegionLabel adds the warnings to the reports of a local group.
func (u *runner) checkRegionLabel(ctx context.Context, e *evaluation) {
	c := &u.labelCheck
	if u.group.Mode.IsGlobal() || c.label == "" || e.out.Paused {
		return
	}
	if now := time.Now(); now.After(c.next) {
		c.next = now.Add(labelCheckInterval)
		if err := u.findUnlabelled(panics.LogTo(ctx, u.opts.Logger, "group", u.group.Key.String())); err != nil {
			u.opts.Logger.Debug("Could not check whether stored series have the region label", "group", u.group.Key.String(), "err", err)
		} else if len(c.warned) == 0 {
			c.next = now.Add(10 * labelCheckInterval)
		}
	}
	for i := range e.out.Rules {
		e.out.Rules[i].NoRegionLabel = c.warned[e.out.Rules[i].ID]
	}
}

// findUnlabelled updates the set of rules with a warning, and logs those that are new in it.
func (u *runner) findUnlabelled(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, labelCheckTimeout)
	defer cancel()
	c, lacking := &u.labelCheck, map[string]bool{} // by metric
	for i := range u.group.Rules {
		r, warn := &u.group.Rules[i], false
		for _, metric := range r.SelectsOn(c.label) {
			if _, known := lacking[metric]; !known {
				lacks, err := u.lacksLabel(ctx, metric, c.label)
				if err != nil {
					return err
				}
				lacking[metric] = lacks
			}
			warn = warn || lacking[metric]
		}
		if !warn {
			delete(c.warned, r.ID)
		} else if !c.warned[r.ID] {
			c.warned[r.ID] = true
			u.opts.Logger.Warn("A local rule selects on the region label, which the stored series do not have; to read all regions, make its group global",
				"group", u.group.Key.String(), "rule", rules.Shorten(r.Name), "label", c.label)
		}
	}
	return nil
}

// lacksLabel reports whether no series of a metric has a label. All stored series decide instead if the metric has none at
// present, or if they come and go with alerts.
func (r *Ruler) lacksLabel(ctx context.Context, metric, label string) (bool, error) {
	if metric != "" && metric != alert.SeriesName && metric != alert.ForSeriesName {
		if has, err := r.opts.Queries.HasLabel(ctx, metric, label); has || err != nil {
			return false, err
		}
		if exists, err := r.opts.Queries.HasLabel(ctx, metric, model.MetricNameLabel); exists || err != nil {
			return exists, err
		}
	}
	has, err := r.opts.Queries.HasLabel(ctx, "", label)
	return !has, err
}
