package alertmanager

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

type shownNotification struct {
	At          timestamp      `json:"at"`
	Receiver    string         `json:"receiver"`
	Integration string         `json:"integration"`
	GroupLabels model.LabelSet `json:"groupLabels"`
	Firing      int            `json:"firing"`
	Resolved    int            `json:"resolved"`
	Err         string         `json:"error,omitempty"`
}

// getHistory lists notifications, the newest first. The parameter alert selects those about one alert.
func (a *Alertmanager) getHistory(r *request) (any, error) {
	id := r.alertParam()
	if r.err != nil {
		return nil, r.err
	}
	view, _ := a.client.View()
	count := func(ids state.Set) (n int) {
		if !r.scoped() {
			return len(ids)
		}
		for _, id := range ids {
			if r.seesID(&view, id) {
				n++
			}
		}
		return n
	}
	var all list[shownNotification]
	if id != 0 && r.scoped() && !r.seesID(&view, id) {
		return all, nil
	}
	for _, n := range slices.Backward(view.History) {
		if id != 0 && !n.Firing.Has(id) && !n.Resolved.Has(id) {
			continue
		}
		shown := shownNotification{timestamp(n.At), n.Receiver, n.Integration, n.GroupLabels, count(n.Firing), count(n.Resolved), n.Err}
		if shown.Firing+shown.Resolved == 0 {
			continue
		}
		if shown.GroupLabels == nil {
			shown.GroupLabels = model.LabelSet{}
		}
		if r.scoped() && n.Err != "" { // A receiver may quote the other alerts of the group.
			shown.Err = "the notification has failed; users without a scope can see why"
		}
		all = append(all, shown)
	}
	return all, r.take(shownBytes / 4 * int64(len(all)))
}

// seesID reports whether the user may see an alert that fires or has resolved recently.
func (r *request) seesID(v *state.View, id state.Hash) bool {
	a := v.Alert(id)
	return a != nil && sees(r.user, a)
}

// alertParam returns the parameter alert, or 0.
func (r *request) alertParam() state.Hash {
	var id alertID
	if r.query.Has("alert") {
		if err := id.UnmarshalText([]byte(r.query.Get("alert"))); err != nil {
			r.fail("alert", err)
		}
	}
	return state.Hash(id)
}

// getResolved lists the alerts that have resolved recently, the last one first. The parameter alert selects one.
func (a *Alertmanager) getResolved(r *request) (any, error) {
	only := r.alertParam()
	if r.err != nil {
		return nil, r.err
	}
	var all list[*shownAlert]
	err := a.look(func(b *board, v *state.View) error {
		ids := state.Set{only}
		if only == 0 {
			ids = state.NewSet(slices.AppendSeq(slices.Collect(maps.Keys(b.items)), maps.Keys(v.Resolved)))
		}
		for _, id := range ids {
			if !r.seesID(v, id) || !v.Alert(id).Resolved {
				continue
			}
			it := b.newItem(id, v.Alert(id))
			if err := r.take(shownBytes + 64*int64(len(it.routes))); err != nil {
				return err
			}
			shown := r.describe(it)
			shown.Status.State = "resolved"
			all = append(all, shown)
		}
		return nil
	})
	slices.SortStableFunc(all, func(a, b *shownAlert) int { return cmp.Compare(b.EndsAt, a.EndsAt) })
	return all, err
}
