package alertmanager

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// The limits of posted alerts.
const (
	maxPostAlerts = 1 << 16
	maxAlertBytes = 64 << 10
)

// defaultResolveTimeout applies while the node has no valid configuration.
const defaultResolveTimeout = 5 * time.Minute

// posting is a request with alerts. It is committed in batches, in which unchanged alerts take a few bytes.
type posting struct {
	*Alertmanager
	*request
	batch  state.Command
	bytes  int
	alerts map[state.Hash]*state.Alert // of the batch
	result state.Result
	// full has the names for which there is no room, so that the rest of their storm does not go through Raft.
	full map[model.LabelValue]bool
}

// postAlerts stores the valid alerts of a request, and reports the first of the others, as Alertmanager does.
func (a *Alertmanager) postAlerts(r *request) (any, error) {
	text, err := r.body(3)
	if err == nil {
		err = r.take(16 * min(int64(len(text)), state.BatchBytes))
	}
	if err != nil {
		return nil, err
	}
	dec := json.NewDecoder(bytes.NewReader(text))
	if first, _ := dec.Token(); first != json.Delim('[') || !json.Valid(text) {
		return nil, invalidf("the request must be a JSON array of alerts")
	}
	timeout := defaultResolveTimeout
	if c := a.setup.Load().config; c != nil {
		timeout = time.Duration(c.file.Global.ResolveTimeout)
	}
	p := &posting{Alertmanager: a, request: r, alerts: map[state.Hash]*state.Alert{}, full: map[model.LabelValue]bool{}}
	var raw json.RawMessage
	count := 0
	for dec.More() {
		if count++; count > maxPostAlerts {
			return nil, cmp.Or(p.commit(), failf(http.StatusRequestEntityTooLarge, "the request has more than %d alerts; the rest was ignored", maxPostAlerts))
		}
		_ = dec.Decode(&raw) // The text is valid.
		alert, err := r.readAlert(raw, a.opts.Clock.Now().UnixMilli(), timeout)
		if err != nil {
			p.result.Add(state.Result{Refusal: state.Invalid, Err: fmt.Sprintf("alert %d: %.300v", count, err), Refused: 1})
		} else if err := p.add(alert); err != nil {
			return nil, err
		}
	}
	if err := p.commit(); err != nil || p.result.Refused == 0 {
		return nil, err
	}
	a.metrics.refused.WithLabelValues("alert").Add(float64(p.result.Refused))
	return nil, invalidf("%d of %d alerts were refused, and the others stored: %s", p.result.Refused, count, p.result.Err)
}

func (r *request) readAlert(raw []byte, now int64, resolveTimeout time.Duration) (*state.Alert, error) {
	if len(raw) > maxAlertBytes {
		return nil, fmt.Errorf("it has %d bytes; the limit is %d", len(raw), maxAlertBytes)
	}
	var in struct {
		// These are not of type model.LabelSet, whose decoder reads its text a second time.
		Labels, Annotations map[model.LabelName]model.LabelValue
		GeneratorURL        string
		StartsAt, EndsAt    timestamp
	}
	if err := json.Unmarshal(raw, &in); err != nil {
		return nil, err
	}
	maps.DeleteFunc(in.Labels, func(_ model.LabelName, value model.LabelValue) bool { return value == "" })
	a := &state.Alert{
		Owner: r.user.Owner(), Labels: in.Labels, Annotations: in.Annotations, GeneratorURL: in.GeneratorURL,
		StartsAt: int64(in.StartsAt), EndsAt: cmp.Or(int64(in.EndsAt), now+resolveTimeout.Milliseconds()),
	}
	if a.Resolved = a.EndsAt <= now; a.Resolved {
		a.StartsAt = cmp.Or(a.StartsAt, a.EndsAt)
	}
	switch _, emptyName := in.Annotations[""]; {
	case len(a.Labels) == 0:
		return nil, errors.New("it has no labels")
	case emptyName || a.Labels[""] != "":
		return nil, errors.New("the name of a label or an annotation is empty")
	case in.EndsAt != 0 && a.EndsAt < a.StartsAt:
		return nil, errors.New("it ends before it starts")
	}
	return a, r.confine(a)
}

// confine adds the user's forced labels to an alert, and returns an error if it is outside the user's scope.
func (r *request) confine(a *state.Alert) error {
	if !r.scoped() {
		return nil
	}
	r.user.Scope.Labels().Range(func(l labels.Label) {
		if name := model.LabelName(l.Name); a.Labels[name] == "" {
			a.Labels[name] = model.LabelValue(l.Value)
		}
	})
	if !sees(r.user, a) {
		return fmt.Errorf("the user may only have alerts with %s", r.user.Scope)
	}
	return nil
}

func (p *posting) add(a *state.Alert) error {
	id := a.ID()
	if p.alerts[id] != nil || p.bytes >= state.BatchBytes { // Within a command, renewals come last.
		if err := p.commit(); err != nil {
			return err
		}
	}
	old := p.client.Posted(id)
	switch {
	case old == nil && !a.Resolved && p.full[a.Labels[model.AlertNameLabel]]:
		p.result.Refused++
		return nil
	case old != nil && !old.Resolved && !a.Resolved && (a.StartsAt == 0 || a.StartsAt >= old.StartsAt) &&
		old.GeneratorURL == a.GeneratorURL && maps.Equal(old.Annotations, a.Annotations):
		p.batch.Renew = append(p.batch.Renew, state.Renewal{ID: id, Content: a.Content(), EndsAt: a.EndsAt})
	default:
		p.batch.Post = append(p.batch.Post, a)
	}
	p.alerts[id], p.bytes = a, p.bytes+a.Size()
	return nil
}

func (p *posting) commit() error {
	for len(p.batch.Post)+len(p.batch.Renew) > 0 {
		result, err := p.propose(p.request, p.batch)
		if err != nil {
			return err
		}
		p.result.Add(result)
		if result.Refusal == state.Full {
			p.markFull()
		}
		p.batch = state.Command{}
		for _, id := range result.Stale { // This node's state was behind.
			p.batch.Post = append(p.batch.Post, p.alerts[id])
		}
	}
	clear(p.alerts)
	p.bytes = 0
	return nil
}

// markFull notes the names that have many alerts in a batch which did not fit.
func (p *posting) markFull() {
	const stormShare = 8
	sizes := map[model.LabelValue]int{}
	for _, a := range p.batch.Post {
		name := a.Labels[model.AlertNameLabel]
		sizes[name] += a.Size()
		if sizes[name] > state.BatchBytes/stormShare {
			p.full[name] = true
		}
	}
}
