package retentionrules

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/base/form"
	"github.com/barograph-db/barograph/storage/expiry"
)

// The paths of the API.
const (
	StatusPath  = "/api/v1/status/retention"
	PreviewPath = "/api/v1/status/retention/preview"
	ConfirmPath = "/api/v1/admin/retention/confirm"
)

const (
	// confirmAttempts is how often a confirmation is tried, since the leader may commit a record at the same time.
	confirmAttempts = 3
	pollInterval    = 20 * time.Millisecond
)

// Routes returns the routes of the API. admin says whether the admin API is enabled.
func (k *Keeper) Routes(admin bool) []cluster.Route {
	return []cluster.Route{
		{Pattern: "GET " + StatusPath, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { envelope.Respond(w, k.Status()) })},
		{Pattern: "POST " + PreviewPath, Handler: withForm(true, k.servePreview)},
		{Pattern: "POST " + ConfirmPath, Handler: withForm(admin, k.serveConfirm)},
	}
}

func withForm(enabled bool, serve func(context.Context, *http.Request) (any, error)) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		cluster.Task(enabled, func(ctx context.Context) (any, error) {
			if err := form.Parse(r); err != nil {
				return nil, cluster.Refusal(err)
			}
			ctx, cancel := context.WithTimeout(ctx, stepTimeout)
			defer cancel()
			return serve(ctx, r)
		}).ServeHTTP(w, r)
	})
}

func (k *Keeper) servePreview(ctx context.Context, r *http.Request) (any, error) {
	select {
	case k.requests <- struct{}{}:
		defer func() { <-k.requests }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	rules, err := k.parse(ctx, r.Form["match[]"], r.Form["keep[]"])
	if err != nil {
		return nil, cluster.Refusal(err)
	}
	effects, err := k.preview(ctx, previewRequest{Policy: asOf(rules, k.opts.Now()), CountMatched: true})
	if err != nil {
		return nil, err
	}
	current := k.opts.State.History().Current().Rules
	return Preview{
		General: model.Duration(k.opts.General()), InForce: rules.Equal(current), Shortens: rules.Shorten(current, k.opts.General()),
		Rules: describe(asOf(rules, k.opts.Now()), effects),
	}, nil
}

func (k *Keeper) parse(ctx context.Context, selectors, keeps []string) (expiry.Rules, error) {
	if len(selectors) != len(keeps) || len(keeps) > expiry.MaxRules {
		return nil, fmt.Errorf("give one match[] and one keep[] for each of up to %d rules", expiry.MaxRules)
	}
	rules := make(expiry.Rules, len(selectors))
	for i, selector := range selectors {
		matchers, err := k.opts.ParseSelector(ctx, selector)
		var keep model.Duration
		if err == nil {
			keep, err = model.ParseDuration(keeps[i])
		}
		if err == nil {
			rules[i], err = expiry.NewRule(matchers, time.Duration(keep))
		}
		if err == nil {
			err = rules[:i+1].Validate() // Before more is compiled.
		}
		if err != nil {
			return nil, fmt.Errorf("rule %d: %w", i+1, err)
		}
	}
	return rules, nil
}

// serveConfirm responds when the rules are in force on this node. Confirming those in force again does nothing.
func (k *Keeper) serveConfirm(ctx context.Context, r *http.Request) (any, error) {
	id := r.Form.Get("id")
	for failures := 0; ; {
		switch now := k.opts.State.record(); {
		case now.History.Current().Rules.ID() != id:
			err := k.confirm(ctx, now, id)
			if failures++; errors.Is(err, errNotConfirmable) {
				return nil, cluster.Refusal(err)
			} else if err != nil && failures >= confirmAttempts {
				return nil, err
			}
		case now.Announced == now.History.Current().Number:
			return k.Status(), k.opts.Store.Expire(ctx, now.History)
		}
		if !backoff.Sleep(ctx, pollInterval) {
			return nil, fmt.Errorf("the rules are not in force yet: %w", context.Cause(ctx))
		}
	}
}

var errNotConfirmable = errors.New("these rules can't be confirmed")

func (k *Keeper) confirm(ctx context.Context, r record, id string) error {
	s := k.situation()
	switch others := slices.Concat(s.differing, s.silent); {
	case r.Pending == nil:
		return fmt.Errorf("%w: no rules are pending", errNotConfirmable)
	case r.Pending.Rules.ID() != id:
		return fmt.Errorf("%w: the pending rules have the ID %s, not %.32q", errNotConfirmable, r.Pending.Rules.ID(), id)
	case !s.rules.Equal(r.Pending.Rules):
		return fmt.Errorf("%w: this node has loaded others since", errNotConfirmable)
	case len(others) > 0:
		return fmt.Errorf("%w: they are not those of %s", errNotConfirmable, strings.Join(others, ", "))
	}
	return k.commit(ctx, r, r.confirmed(s))
}
