package alertmanager

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"time"
	"uuid"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/series"
)

// acknowledgementLifetime is longer than any alert.
const acknowledgementLifetime = 10 * 365 * 24 * time.Hour

type shownMatcher struct {
	Name    string `json:"name"`
	Value   string `json:"value"`
	IsRegex bool   `json:"isRegex"`
	IsEqual *bool  `json:"isEqual"` // true by default
}

func (m shownMatcher) matchType() labels.MatchType {
	t := labels.MatchEqual
	if m.IsRegex {
		t = labels.MatchRegexp
	}
	if m.IsEqual != nil && !*m.IsEqual {
		t++ // Each type is followed by its negation.
	}
	return t
}

type postedSilence struct {
	ID          string                               `json:"id"`
	Matchers    []shownMatcher                       `json:"matchers"`
	StartsAt    timestamp                            `json:"startsAt"`
	EndsAt      timestamp                            `json:"endsAt"`
	CreatedBy   string                               `json:"createdBy"`
	Comment     string                               `json:"comment"`
	Annotations map[model.LabelName]model.LabelValue `json:"annotations"`
}

// silenceRequest is a posted silence, with the fields that Barograph adds for the web UI.
type silenceRequest struct {
	postedSilence
	// MatchersText takes the place of Matchers; see parseMatchers.
	MatchersText string `json:"matchersText"`
	// IfUpdatedAt is the UpdatedAt of the silence that is being edited.
	IfUpdatedAt timestamp `json:"ifUpdatedAt"`
	// RequestKey is the same for all attempts to save a silence, which then create at most one.
	RequestKey string `json:"requestKey"`
}

type savedSilence struct {
	ID string `json:"silenceID"`
	// Repeated is set if the silence was there already, and the request has changed nothing.
	Repeated bool `json:"repeated,omitempty"`
}

type shownSilence struct {
	postedSilence
	UpdatedAt timestamp `json:"updatedAt"`
	Status    struct {
		State string `json:"state"`
	} `json:"status"`

	// The remaining fields are Barograph's own.
	Owner string `json:"owner,omitempty"`
	// Alert is the alert that it acknowledges.
	Alert alertID `json:"alert,omitempty"`
	// Foreign is set if the user may not change the silence, and sees only some of its matchers.
	Foreign bool `json:"foreign,omitempty"`
}

func (r *request) owns(s *state.Silence) bool {
	return !r.scoped() || slices.Contains(r.user.Owners(), s.Owner)
}

func (r *request) showSilence(s *state.Silence, now int64) *shownSilence {
	shown := &shownSilence{
		UpdatedAt: timestamp(s.UpdatedAt), Owner: s.Owner, Alert: alertID(s.Alert), Foreign: !r.owns(s),
		ID: s.ID, Matchers: []shownMatcher{}, StartsAt: timestamp(s.StartsAt), EndsAt: timestamp(s.EndsAt), CreatedBy: s.CreatedBy,
		Comment: s.Comment, Annotations: s.Annotations,
	}
	if shown.Annotations == nil {
		shown.Annotations = model.LabelSet{}
	}
	if shown.Foreign {
		shown.Owner = ""
	}
	for _, m := range s.Matchers {
		// The equalities of a foreign silence repeat the labels of an alert that the user sees. Other matchers may name anything.
		if !shown.Foreign || m.Type == labels.MatchEqual {
			shown.Matchers = append(shown.Matchers, shownMatcher{
				m.Name, m.Value, m.Type >= labels.MatchRegexp, new(m.Type == labels.MatchEqual || m.Type == labels.MatchRegexp),
			})
		}
	}
	switch shown.Status.State = "active"; {
	case s.EndsAt <= now:
		shown.Status.State = "expired"
	case s.StartsAt > now:
		shown.Status.State = "pending"
	}
	return shown
}

// visibleSilences returns the user's own silences, and those that mute an alert that it may see.
func (a *Alertmanager) visibleSilences(r *request) (all map[string]*state.Silence) {
	if !r.scoped() {
		view, _ := a.client.View()
		return view.Silences
	}
	_ = a.look(func(b *board, v *state.View) error { // The function returns no error.
		all = maps.Clone(v.Silences)
		maps.DeleteFunc(all, func(_ string, s *state.Silence) bool { return !r.owns(s) })
		for _, it := range b.visible(r) {
			for _, s := range b.silencedBy(it) {
				all[s.ID] = s.Silence
			}
		}
		return nil
	})
	return all
}

// getSilences lists silences in Alertmanager's order: active ones by their end, pending ones by their start, and then the last expired.
// A filter selects those that have each of its matchers.
func (a *Alertmanager) getSilences(r *request) (any, error) {
	filter, now := r.matchers("filter"), a.opts.Clock.Now().UnixMilli()
	wanted := map[string]bool{"active": r.flag("active"), "pending": r.flag("pending"), "expired": r.flag("expired")}
	if r.err != nil {
		return nil, r.err
	}
	var all list[*shownSilence]
	for _, s := range a.visibleSilences(r) {
		if err := r.take(shownBytes + 64*int64(len(s.Matchers))); err != nil {
			return nil, err
		}
		shown := r.showSilence(s, now)
		lacks := func(f *labels.Matcher) bool {
			return !slices.ContainsFunc(shown.Matchers, func(m shownMatcher) bool { return m.Name == f.Name && m.Value == f.Value && m.matchType() == f.Type })
		}
		if wanted[shown.Status.State] && !slices.ContainsFunc(filter, lacks) {
			all = append(all, shown)
		}
	}
	order := func(s *shownSilence) (rank int, at timestamp) {
		switch s.Status.State {
		case "active":
			return 0, s.EndsAt
		case "pending":
			return 1, s.StartsAt
		}
		return 2, -s.EndsAt
	}
	slices.SortFunc(all, func(a, b *shownSilence) int {
		rankA, atA := order(a)
		rankB, atB := order(b)
		return cmp.Or(cmp.Compare(rankA, rankB), cmp.Compare(atA, atB), cmp.Compare(a.ID, b.ID))
	})
	return all, nil
}

func (a *Alertmanager) getSilence(r *request) (any, error) {
	s := a.visibleSilences(r)[r.PathValue("id")]
	if s == nil {
		return nil, failf(http.StatusNotFound, "silence not found")
	}
	return r.showSilence(s, a.opts.Clock.Now().UnixMilli()), nil
}

func (a *Alertmanager) postSilence(r *request) (any, error) {
	var in silenceRequest
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	s := state.Silence{StartsAt: int64(in.StartsAt), EndsAt: int64(in.EndsAt), CreatedBy: in.CreatedBy, Comment: in.Comment, Annotations: in.Annotations}

	var err error
	switch {
	case in.MatchersText == "":
		err = r.readMatchers(in.Matchers, &s)
	case len(in.Matchers) == 0:
		err = r.readTypedMatchers(in.MatchersText, &s)
	default:
		err = invalidf("the silence has both matchers and matchersText")
	}
	if err != nil {
		a.metrics.refused.WithLabelValues("silence").Inc()
		return nil, err
	}
	return a.setSilence(r, &state.SetSilence{Silence: s, Replaces: in.ID, IfUpdatedAt: int64(in.IfUpdatedAt)}, in.RequestKey)
}

func (r *request) readTypedMatchers(text string, s *state.Silence) error {
	all, err := parseMatchers(text)
	if err != nil {
		return err
	}
	return r.readMatchers(all, s)
}

func (r *request) readMatchers(all []shownMatcher, s *state.Silence) error {
	if len(all) > maxMatchers {
		return invalidf("the silence has %d matchers; the limit is %d", len(all), maxMatchers)
	}
	selective := false
	for i, in := range all {
		if in.Name == "" {
			return invalidf("matcher %d has no name", i+1)
		}
		m, err := r.matcher(in.matchType(), in.Name, in.Value)
		if err != nil {
			return invalidf("matcher %d: %.300w", i+1, err)
		}
		s.Matchers = append(s.Matchers, series.KeptMatcher{Type: m.Type, Name: m.Name, Value: m.Value})
		selective = selective || !m.Matches("") || m.Type == labels.MatchNotEqual || m.Type == labels.MatchNotRegexp
	}
	if s.RegexBytes = int(r.regex.Bytes()); !selective {
		return invalidf("at least one matcher must not match the empty string")
	}
	return nil
}

// acknowledge mutes one alert until it ends.
func (a *Alertmanager) acknowledge(r *request) (any, error) {
	var in struct {
		Alert              alertID
		CreatedBy, Comment string
	}
	if err := r.decode(&in); err != nil {
		return nil, err
	}
	view, _ := a.client.View()
	id := state.Hash(in.Alert)
	acknowledged := view.Alert(id)
	if !r.seesID(&view, id) || acknowledged.Resolved {
		return nil, failf(http.StatusNotFound, "no firing alert has that ID")
	}
	s := state.Silence{Alert: id, EndsAt: a.opts.Clock.Now().Add(acknowledgementLifetime).UnixMilli(), CreatedBy: in.CreatedBy, Comment: cmp.Or(in.Comment, "Acknowledged")}
	ls := acknowledged.Labels
	for _, name := range slices.Sorted(maps.Keys(ls)) {
		s.Matchers = append(s.Matchers, series.KeptMatcher{Name: string(name), Value: string(ls[name])})
	}
	return a.setSilence(r, &state.SetSilence{Silence: s}, "")
}

// newSilenceID returns a random ID, or the one for a key. The owner is part of that, so that no key leads to another owner's silence.
func newSilenceID(owner, requestKey string) string {
	if requestKey == "" {
		return uuid.NewV4().String()
	}
	sum := sha256.Sum256(fmt.Appendf(nil, "%q%q", owner, requestKey))
	id := uuid.UUID(sum[:16])
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80 // Clients may expect the version and variant of a random UUID.
	return id.String()
}

func (a *Alertmanager) setSilence(r *request, cmd *state.SetSilence, requestKey string) (any, error) {
	s, replaces := &cmd.Silence, cmd.Replaces
	s.ID, s.Owner = newSilenceID(r.user.Owner(), requestKey), r.user.Owner()
	if s.CreatedBy == "" && r.user != nil && cmd.IfUpdatedAt == 0 {
		s.CreatedBy = r.user.Name
	}
	texts := make([]string, len(s.Matchers))
	for i, m := range s.Matchers {
		texts[i] = (&labels.Matcher{Type: m.Type, Name: m.Name, Value: m.Value}).String()
	}
	a.cluster.Audit(r.Context(), slog.String("matchers", "{"+strings.Join(texts, ", ")+"}"),
		slog.String("ends_at", time.UnixMilli(s.EndsAt).UTC().Format(time.RFC3339)), slog.String("replaces", replaces))
	if err := a.checkPatternMemory(s, replaces); err != nil {
		return nil, err
	}
	began := a.opts.Clock.Now().UnixMilli()
	result, err := a.propose(r, state.Command{SetSilence: cmd})
	if err != nil {
		return nil, err
	}
	if err := refusal(result); err != nil {
		a.metrics.refused.WithLabelValues("silence").Inc()
		return nil, err
	}
	a.cluster.Audit(r.Context(), slog.String("silence", result.SilenceID))
	repeated := result.Skipped > 0
	a.await(r.Context(), result.SilenceID, func(s *state.Silence) bool { return repeated || s.UpdatedAt >= began })
	return savedSilence{ID: result.SilenceID, Repeated: repeated}, nil
}

// deleteSilence ends a silence. One that has ended already is an error only with the parameter strict.
func (a *Alertmanager) deleteSilence(r *request) (any, error) {
	id, strict := r.PathValue("id"), r.query.Has("strict") && r.flag("strict")
	if r.err != nil {
		return nil, r.err
	}
	result, err := a.propose(r, state.Command{ExpireSilence: &state.SilenceRef{ID: id, Owner: r.user.Owner()}})
	if err := cmp.Or(err, refusal(result)); err != nil {
		return nil, err
	}
	a.await(r.Context(), id, func(s *state.Silence) bool { return s.EndsAt <= a.opts.Clock.Now().UnixMilli() })
	if strict && result.Skipped > 0 {
		return nil, failf(http.StatusConflict, "the silence had already ended or been replaced, so another one may still mute its alerts")
	}
	return nil, nil
}

// await waits briefly until this node has a committed change of a silence, so that the client's next request finds it.
func (a *Alertmanager) await(ctx context.Context, id string, done func(*state.Silence) bool) {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	for ctx.Err() == nil {
		_, changed := a.client.Watch()
		if s := a.client.Silence(id); s != nil && done(s) {
			return
		}
		select {
		case <-changed:
		case <-ctx.Done():
		}
	}
}
