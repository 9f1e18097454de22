package alertmanager

import (
	"net/http"
	"slices"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/series"
)

// maxPreviewed is the number of alerts that a preview lists.
const maxPreviewed = 50

type preview struct {
	// Owner is the one that the silence would have.
	Owner string `json:"owner,omitempty"`
	// Problem says why the matchers would be refused.
	Problem string `json:"problem,omitempty"`
	// Identical is the ID of another active silence with the same owner and matchers.
	Identical string `json:"identical,omitempty"`
	// Total counts the firing alerts that the silence would mute. Alerts has the first of them.
	Total  int              `json:"total"`
	Alerts []previewedAlert `json:"alerts"`
}

type previewedAlert struct {
	ID     alertID        `json:"id"`
	Labels model.LabelSet `json:"labels"`
}

// previewSilence says what a silence would mute while it is active. The parameters matchersText and id are those of postSilence.
func (a *Alertmanager) previewSilence(r *request) (any, error) {
	s := &state.Silence{Owner: r.user.Owner()}
	if id := r.query.Get("id"); id != "" {
		old := a.client.Silence(id)
		if !(state.SilenceRef{ID: id, Owner: s.Owner}).Finds(old) {
			return nil, failf(http.StatusNotFound, "silence not found")
		}
		s.ID, s.Owner = id, old.Owner
	}

	result := &preview{Owner: s.Owner, Alerts: []previewedAlert{}}
	if err := r.readTypedMatchers(r.query.Get("matchersText"), s); err != nil {
		result.Problem = err.Error()
		return result, nil
	}

	// The board compiles the matchers again, as it would for the saved silence.
	if err := r.take(int64(s.RegexBytes)); err != nil {
		return nil, err
	}
	candidate := &silence{Silence: s, matchers: &compiled{kept: s.Matchers}}
	return result, a.look(func(b *board, v *state.View) error {
		result.Identical = identicalSilence(s, v.Silences, a.opts.Clock.Now().UnixMilli())
		for _, it := range b.visible(r) {
			if !b.covers(candidate, it) {
				continue
			}
			result.Total++
			if result.Total <= maxPreviewed {
				result.Alerts = append(result.Alerts, previewedAlert{alertID(it.id), it.Labels})
			}
		}
		return nil
	})
}

// identicalSilence returns the lowest ID of the other active silences with the owner and the matchers of s, in any order.
func identicalSilence(s *state.Silence, all map[string]*state.Silence, now int64) (id string) {
	includes := func(set, subset []series.KeptMatcher) bool {
		return !slices.ContainsFunc(subset, func(m series.KeptMatcher) bool { return !slices.Contains(set, m) })
	}
	for _, other := range all {
		isActive := other.StartsAt <= now && now < other.EndsAt
		if !isActive || other.ID == s.ID || other.Owner != s.Owner || other.Alert != 0 {
			continue
		}
		if (id == "" || other.ID < id) && includes(s.Matchers, other.Matchers) && includes(other.Matchers, s.Matchers) {
			id = other.ID
		}
	}
	return id
}
