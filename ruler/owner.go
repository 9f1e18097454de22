package ruler

import (
	"context"
	"fmt"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alert"
	"github.com/barograph-db/barograph/storage/scope"
)

// relabelWait is how long alerting rules wait after the forced labels of their owner have changed. Until senders have written
// each series again, the new scope is incomplete, and alerts would resolve or fire falsely.
const relabelWait = time.Minute

// user returns the current user of an owner, which is nil for "". It returns false if the owner's groups are paused.
func (r *Ruler) user(owner string) (*scope.User, bool) {
	if owner == "" {
		return nil, true
	}
	return r.opts.User(owner)
}

// authorize looks up the group's owner for an evaluation, and returns the context for its queries and writes.
func (u *runner) authorize(ctx context.Context, e *evaluation) context.Context {
	user, ok := u.user(u.group.Owner)
	if e.user, e.out.Paused = user, !ok; !ok {
		return ctx
	}
	forced := e.scope().Labels()
	if u.forced != nil && !labels.Equal(*u.forced, forced) {
		u.relabelled = u.opts.Clock.Now().Add(relabelWait).UnixMilli()
	}
	u.forced = &forced
	e.coverage.noAlerts = e.coverage.noAlerts || u.relabelled != 0 && e.queryTime() <= u.relabelled
	return scope.WithUser(ctx, user)
}

func scopeOf(u *scope.User) *scope.Scope {
	if u == nil {
		return nil
	}
	return u.Scope
}

// containsAlert reports whether an alert is in a scope. Matchers on the metric name apply to the name of its series.
func containsAlert(s *scope.Scope, ls labels.Labels) bool {
	return s.Contains(func(name string) string {
		if name == model.MetricNameLabel {
			return alert.SeriesName
		}
		return ls.Get(name)
	})
}

// forceAlert is Scope.ForceLabels for the labels of an alert.
func forceAlert(s *scope.Scope, ls labels.Labels) (labels.Labels, error) {
	if containsAlert(s, ls) {
		return ls, nil
	}
	named, err := s.ForceLabels(labels.NewBuilder(ls).Set(model.MetricNameLabel, alert.SeriesName).Labels())
	if err != nil {
		return ls, outOfScope("alert", ls, err)
	}
	return labels.NewBuilder(named).Del(model.MetricNameLabel).Labels(), nil
}

func outOfScope(what string, ls labels.Labels, err error) error {
	return fmt.Errorf("the result is outside the owner's scope: %w, but the rule returned the %s %.500s", err, what, ls)
}

// confine adds the forced labels to the alerts that a rule has found. It returns an error if any is outside the scope.
func confine(s *scope.Scope, found []alert.Found) (err error) {
	for i := range found {
		if found[i].Labels, err = forceAlert(s, found[i].Labels); err != nil {
			return err
		}
	}
	return nil
}
