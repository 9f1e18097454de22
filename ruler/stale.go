package ruler

import (
	"context"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/scope"
)

// recall finds the series that the last evaluation wrote: from the alerts, and by evaluating recording rules again. Series
// that it can't find are not marked stale, and end by themselves.
func (u *runner) recall(ctx context.Context, owner *scope.User) {
	if u.at == 0 {
		return
	}
	e := u.evaluation(u.at)
	if u.deferred != 0 {
		e.at = u.group.At(u.deferred - 1)
	}
	e.user = owner
	defer u.finish(e)
	query, missing := u.queryOf(u.group), false
	for i := range u.group.Rules {
		r := &u.group.Rules[i]
		if r.Kind == rules.Alerting {
			u.memory.series[r.ID] = seriesOf(e.alertSamples(r, u.memory.alerts[r.ID]))
			continue
		}
		if missing { // Each further rule might wait for the same region.
			continue
		}
		recall := func(ctx context.Context) error {
			vector, err := query(ctx, r.Query(), e.queryTime())
			if err != nil {
				return err
			}
			_, series, err := e.recorded(r, vector)
			if err == nil {
				u.memory.series[r.ID] = series
			}
			return err
		}
		err := e.attempt(ctx, func(ctx context.Context) error { return e.contain(ctx, r, recall) })
		missing = missesRegion(err)
	}
}
