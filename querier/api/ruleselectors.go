package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/querier/selectors"
)

const (
	// selectorWindow is how far back the selectors of rules are looked up.
	selectorWindow = 24 * time.Hour
	// selectorTimeout limits the check, which delays the list of rules.
	selectorTimeout = 2 * time.Second
)

// checkSelectors adds a warning to the rules that stay healthy although they select nothing: their metric does not exist, or a
// selector with a known pitfall matches no series. Other selectors, such as those for errors, often match nothing for good reason.
// all has every group that the user may see.
func (a *API) checkSelectors(ctx context.Context, groups, all []RuleGroup) error {
	ctx, cancel := context.WithTimeout(ctx, selectorTimeout)
	defer cancel()
	ctx, done, err := a.opts.Engine.Turn(ctx)
	if err != nil {
		return err
	}
	defer done()
	data, now := emptyData{engine: a.opts.Engine}, a.opts.Clock.Now()
	mint, maxt := now.Add(-selectorWindow).UnixMilli(), now.UnixMilli()
	names, err := data.LabelValues(ctx, model.MetricNameLabel, mint, maxt, nil)
	if err != nil {
		return err
	}
	written := selectors.NewWritten()
	for _, g := range all {
		for i := range g.Rules {
			if g.Rules[i].Alerting == nil {
				written[g.Rules[i].Name] = true
			}
		}
	}
	warning := func(u selectors.Use) (string, error) {
		_, exists := slices.BinarySearch(names, u.Metric())
		switch pitfall := u.Pitfall(); {
		case written[u.Metric()], strings.HasPrefix(u.Metric(), "barograph_"): // Some of ours exist only in trouble.
		case pitfall != "":
			if found, err := data.Any(ctx, mint, maxt, u.Matchers); !found {
				return pitfall, err
			}
		case !exists && u.Metric() != "":
			return fmt.Sprintf("The metric %s has had no samples in the last 24 hours.", u.Metric()), nil
		}
		return "", nil
	}
	for _, g := range groups {
		for i := 0; i < len(g.Rules) && !g.Global && !g.Central; i++ {
			rule := &g.Rules[i]
			if rule.LastError != "" { // It may not even parse.
				continue
			}
			expr, err := a.opts.Engine.ParseExpr(ctx, rule.Query)
			if err != nil {
				return err
			}
			for _, u := range selectors.In("", expr) {
				text, err := warning(u)
				if err != nil {
					return err
				}
				rule.Warning = cmp.Or(rule.Warning, text)
			}
		}
	}
	return nil
}
