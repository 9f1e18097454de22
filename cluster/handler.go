package cluster

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/placement"
	"github.com/barograph-db/barograph/cluster/upgrade"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/form"
)

// manager has the methods of Cluster that the handlers use.
type manager interface {
	Status() Status
	Drain(ctx context.Context, node string) error
	Undrain(ctx context.Context, node string) error
	Remove(ctx context.Context, node string, force bool) (warnings []string, err error)
	Recover(ctx context.Context, o RecoverOptions) (losses []string, err error)
	RegroupPlan() (RegroupPlan, error)
	Regroup(ctx context.Context) error
	PauseRegroup(ctx context.Context) error
}

// Errors for operators.
var (
	ErrUnknownNode = placement.ErrUnknownNode
	ErrAmbiguous   = errors.New("several nodes have that name: use the ID")
	ErrAlive       = errors.New("the node is alive: drain it and stop it first")
	ErrNoCluster   = errors.New("the cluster is not formed yet, or this node has not joined it")
	errNoAdmin     = errors.New("the admin API of this node is disabled: start it with --web.enable-admin-api, or use a node that has it")
)

// Route is the handler for a pattern of http.ServeMux.
type Route struct {
	Pattern string
	Handler http.Handler
}

// changeTimeout is the time limit for a change by an operator.
const changeTimeout = 15 * time.Second

// Routes returns the handlers for /api/v1/cluster. Responses have the format of Prometheus' API. Requests that change
// something are rejected if they come from pages of other sites, or if admin is not set.
func (c *Cluster) Routes(admin bool) []Route { return routes(c, admin) }

// Change returns the handler of a request that changes something. It is rejected if it comes from a page of another site,
// or if admin is not set. The function finds the parameters in the request's Form.
func Change(admin bool, do func(context.Context, *http.Request) error) http.Handler {
	return changeWithWarnings(admin, changeTimeout, func(ctx context.Context, r *http.Request) ([]string, error) { return nil, do(ctx, r) })
}

func changeWithWarnings(admin bool, timeout time.Duration, do func(context.Context, *http.Request) (warnings []string, err error)) http.Handler {
	if !admin {
		return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { respondError(w, errNoAdmin) })
	}
	return http.NewCrossOriginProtection().Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := form.Parse(r); err != nil {
			respondError(w, Refusal(err))
			return
		}

		ctx, cancel := context.WithTimeout(r.Context(), timeout)
		defer cancel()
		warnings, err := do(ctx, r)
		if err != nil {
			respondError(w, err)
			return
		}
		envelope.Respond(w, nil, warnings...)
	}))
}

// Task returns the handler of an operator's request that may take long, and has a result. It is rejected if admin is not set.
func Task(admin bool, do func(context.Context) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !admin {
			respondError(w, errNoAdmin)
		} else if data, err := do(r.Context()); err != nil {
			respondError(w, err)
		} else {
			envelope.Respond(w, data)
		}
	})
}

// refusal is an error that a repetition of the request would meet, too.
type refusal struct{ error }

// Refusal marks an error of Change that trying again does not help against.
func Refusal(err error) error { return refusal{err} }

// RecoverRoute returns the route of a recovery. The warnings of its response say what will be lost.
func RecoverRoute(admin bool, do func(context.Context, RecoverOptions) (losses []string, err error)) Route {
	return Route{"POST /api/v1/cluster/recover", changeWithWarnings(admin, changeTimeout, func(ctx context.Context, r *http.Request) ([]string, error) {
		return do(ctx, RecoverOptions{Reset: r.Form.Get("reset_state"), Confirmed: r.Form.Get("confirm") == "true"})
	})}
}

func routes(m manager, admin bool) []Route {
	change := func(do func(context.Context, *http.Request) error) http.Handler { return Change(admin, do) }
	return []Route{
		{"GET /api/v1/cluster/status", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			envelope.Respond(w, m.Status())
		})},
		{"POST /api/v1/cluster/drain", change(func(ctx context.Context, r *http.Request) error {
			return m.Drain(ctx, r.Form.Get("node"))
		})},
		{"POST /api/v1/cluster/undrain", change(func(ctx context.Context, r *http.Request) error {
			return m.Undrain(ctx, r.Form.Get("node"))
		})},
		{"POST /api/v1/cluster/remove", changeWithWarnings(admin, removalSilence+changeTimeout, func(ctx context.Context, r *http.Request) ([]string, error) {
			return m.Remove(ctx, r.Form.Get("node"), r.Form.Get("force") == "true")
		})},
		RecoverRoute(admin, m.Recover),
		{"GET /api/v1/cluster/regroup", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if plan, err := m.RegroupPlan(); err != nil {
				respondError(w, err)
			} else {
				envelope.Respond(w, plan)
			}
		})},
		{"POST /api/v1/cluster/regroup", change(func(ctx context.Context, _ *http.Request) error { return m.Regroup(ctx) })},
		{"POST /api/v1/cluster/regroup/pause", change(func(ctx context.Context, _ *http.Request) error { return m.PauseRegroup(ctx) })},
	}
}

func respondError(w http.ResponseWriter, err error) {
	status, kind := http.StatusServiceUnavailable, "unavailable"
	switch {
	case errors.As(err, new(refusal)):
		status, kind = http.StatusUnprocessableEntity, "execution"
	case errors.Is(err, errNoAdmin):
		status = http.StatusForbidden // The error type is the same as in the admin API.
	case errors.Is(err, ErrUnknownNode):
		status, kind = http.StatusNotFound, "not_found"
	case errors.Is(err, ErrAmbiguous), errors.Is(err, ErrAlive), errors.Is(err, placement.ErrLastReplica),
		errors.Is(err, ErrQuorum), errors.Is(err, ErrNotFurthest), errors.Is(err, ErrUnconfirmed),
		errors.Is(err, placement.ErrNotUpgraded), errors.Is(err, placement.ErrNotRegrouping), errors.Is(err, upgrade.ErrNotReady):
		status, kind = http.StatusUnprocessableEntity, "execution"
	}
	envelope.Refuse(w, status, kind, err)
}

// findNode returns the node with this ID, or with this name if only one has it.
func findNode(p *placement.Placement, text string) (placement.Node, error) {
	if id, err := placement.ParseNodeID(text); err == nil {
		if n, ok := p.Node(id); ok {
			return n, nil
		}
	}
	var found []placement.Node
	for _, n := range p.Nodes {
		if n.Name == text && text != "" {
			found = append(found, n)
		}
	}
	switch len(found) {
	case 0:
		return placement.Node{}, errors.Join(ErrUnknownNode, errors.New("the nodes are "+names(p)))
	case 1:
		return found[0], nil
	}
	return placement.Node{}, ErrAmbiguous
}

func names(p *placement.Placement) string {
	var list []string
	for _, n := range p.Nodes {
		list = append(list, n.Name)
	}
	return strings.Join(list, ", ")
}
