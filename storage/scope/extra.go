package scope

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
)

// With these parameters of VictoriaMetrics, a proxy or a data source confines a request to some series. No route that returns or
// changes data may ignore them.
const (
	ExtraLabel   = "extra_label"
	ExtraFilters = "extra_filters[]"
	// ExtraFilter is another spelling of ExtraFilters.
	ExtraFilter = "extra_filters"
)

// ExtraParameters are all three.
var ExtraParameters = []string{ExtraLabel, ExtraFilters, ExtraFilter}

// RefuseExtra returns an error if the parameters of a request have any of the ExtraParameters, other than those that apply.
func RefuseExtra(params url.Values, apply ...string) error {
	for _, name := range ExtraParameters {
		if params.Has(name) && !slices.Contains(apply, name) {
			return fmt.Errorf("this route cannot apply the parameter %s; confine the client with a user's scope instead", name)
		}
	}
	return nil
}

// SplitExtraLabel parses a value of ExtraLabel.
func SplitExtraLabel(param string) (name, value string, err error) {
	name, value, ok := strings.Cut(param, "=")
	if !ok || name == "" {
		return "", "", fmt.Errorf("extra_label=%.64q is not of the form name=value", param)
	}
	return name, value, nil
}

// Narrow returns a context whose user reads only those of its series that satisfy the matchers. Without a user, it gets one that
// has no name.
func Narrow(ctx context.Context, matchers []*labels.Matcher) context.Context {
	if len(matchers) == 0 {
		return ctx
	}

	var narrowed User
	if u := UserOf(ctx); u != nil {
		narrowed = *u
	}
	forced := narrowed.Scope.Labels()
	narrowed.Scope = New(forced, slices.Concat(narrowed.Scope.Matchers()[forced.Len():], matchers))
	return WithUser(ctx, &narrowed)
}
