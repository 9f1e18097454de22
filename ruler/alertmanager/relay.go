package alertmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
)

// A dispatcher that can't reach a receiver has another node send the message, with that node's own file and secrets. It keeps
// the log and decides on retries as usual, so nothing flaps if all nodes fail, and each receiver may have its own sender.

const (
	relayMethod   = "alertmanager.send"
	maxRelayBytes = 32 << 20
	// maxRelays is how many messages a node sends for others at a time, and relayStopTimeout how long it waits for them when it stops.
	maxRelays        = 4096
	relayStopTimeout = 5 * time.Second
)

var errDeclined = errors.New("the node did not try to send")

type relayRequest struct {
	Receiver    string              `json:"receiver"`
	Kind        string              `json:"kind"`
	Settings    string              `json:"settings"`
	GroupKey    string              `json:"groupKey"`
	GroupLabels model.LabelSet      `json:"groupLabels,omitempty"`
	RouteLabels model.LabelSet      `json:"routeLabels,omitempty"`
	Reason      notify.NotifyReason `json:"reason"`
	Alerts      []*state.Alert      `json:"alerts"`
	Added       state.Set           `json:"added,omitempty"`
	Merged      []mergedGroup       `json:"merged,omitempty"`
	Impatient   bool                `json:"impatient,omitempty"`
	Perishable  bool                `json:"perishable,omitempty"`
	Data        []byte              `json:"data,omitempty"`
	Timeout     time.Duration       `json:"timeout"`
}

type relayResponse struct {
	// Err is empty if the message was delivered.
	Err   string        `json:"error,omitempty"`
	Retry bool          `json:"retry,omitempty"`
	Delay time.Duration `json:"delay,omitempty"`
	Data  []byte        `json:"data,omitempty"`
}

func (a *Alertmanager) handleRelays() {
	a.cluster.Peers.Handle(rpc.Method{Name: relayMethod, Class: rpc.Bulk, MaxMessage: maxRelayBytes}, peers.ServeJSON(a.serveRelay))
}

// relay has another node make an attempt.
func (a *Alertmanager) relay(ctx context.Context, at *attempt) outcome {
	m := at.message
	release, err := a.shared.memory.reserve(ctx, at.to, m)
	if err != nil {
		return outcome{err: fmt.Errorf("%w: %w", errDeclined, err)}
	}
	defer release()
	if at.to.robot != nil { // The service counts the messages of all nodes together.
		if err := at.to.robot.Reserve(); err != nil {
			return outcome{err: err, text: err.Error(), retry: true}
		}
	}

	ctx, cancel := context.WithTimeout(ctx, m.timeout+abandonTimeout)
	defer cancel()
	request := relayRequest{
		Receiver: at.to.receiver, Kind: at.to.Name(), Settings: at.to.settings,
		GroupKey: m.groupKey, GroupLabels: m.groupLabels, RouteLabels: m.routeLabels,
		Reason: m.reason, Alerts: m.alerts, Added: m.added, Merged: m.merged, Impatient: m.impatient, Data: m.data, Timeout: m.timeout,
		Perishable: m.perishable,
	}
	var response relayResponse
	if err := peers.CallJSON(ctx, a.cluster.Peers, at.via, relayMethod, request, &response); err != nil {
		return outcome{err: fmt.Errorf("%w: %w", errDeclined, err)}
	}
	if response.Err != "" {
		return outcome{err: errors.New(response.Err), text: response.Err, retry: response.Retry, delay: response.Delay}
	}
	return outcome{data: response.Data}
}

func (a *Alertmanager) serveRelay(ctx context.Context, r relayRequest) (relayResponse, error) {
	s := a.setup.Load()
	if s.Off || s.config == nil || slices.Contains(r.Alerts, nil) {
		return relayResponse{}, errDeclined
	}

	// During a rollout, the same position may mean another integration on this node.
	integrations := s.config.receivers[r.Receiver]
	i := slices.IndexFunc(integrations, func(to *integration) bool { return to.Name() == r.Kind && to.settings == r.Settings })
	if i < 0 || !a.relays.TryAcquire(1) {
		return relayResponse{}, errDeclined
	}
	defer a.relays.Release(1)

	o := s.config.send(ctx, integrations[i], &message{
		groupKey: r.GroupKey, groupLabels: r.GroupLabels, routeLabels: r.RouteLabels, reason: r.Reason, alerts: r.Alerts, added: r.Added,
		merged: r.Merged, impatient: r.Impatient, perishable: r.Perishable, data: r.Data, timeout: r.Timeout,
	})
	if limited, ok := errors.AsType[*robot.RateError](o.err); ok {
		o.delay = limited.Wait
	}
	response := relayResponse{Retry: o.retry, Delay: o.delay, Data: o.data}
	if o.err != nil {
		response.Err = cmp.Or(o.text, "the integration has failed")
	}
	return response, nil
}

// finishRelays declines further messages, and waits for those that are being sent, which the dispatcher would otherwise repeat.
func (a *Alertmanager) finishRelays(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), relayStopTimeout)
	defer cancel()
	_ = a.relays.Acquire(ctx, maxRelays) // A receiver that hangs must not hold up the stop.
}
