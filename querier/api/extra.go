package api

import (
	"errors"
	"net/http"
	"net/url"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/scope"
)

// narrow adds the matchers of extra_label and extra_filters[] to the scope of a request.
func (a *API) narrow(r *http.Request, params url.Values) (*http.Request, error) {
	var matchers []*labels.Matcher
	if len(params[scope.ExtraLabel]) > a.opts.MaxSelectors {
		return r, failf(badData, "%d extra_label parameters, at most %d are accepted", len(params[scope.ExtraLabel]), a.opts.MaxSelectors)
	}
	for _, param := range params[scope.ExtraLabel] {
		name, value, err := scope.SplitExtraLabel(param)
		if err != nil {
			return r, fail(badData, err)
		}
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, name, value))
	}

	switch filters := slices.Concat(params[scope.ExtraFilters], params[scope.ExtraFilter]); len(filters) {
	case 0:
	case 1:
		filter, err := a.opts.Engine.ParseSelector(r.Context(), filters[0])
		if err == nil && len(filter) == 0 {
			err = errors.New("the selector is empty")
		}
		if err != nil {
			return r, badParam(scope.ExtraFilters, err)
		}
		matchers = append(matchers, filter...)
	default:
		return r, badParam(scope.ExtraFilters, errors.New(`only one is supported; write alternatives as a regular expression, such as {team=~"a|b"}`))
	}

	if len(matchers) == 0 {
		return r, nil
	}
	return r.WithContext(scope.Narrow(r.Context(), matchers)), nil
}

// narrowed applies narrow to a handler whose parameters are all in the URL.
func (a *API) narrowed(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		r, err := a.narrow(r, r.URL.Query())
		if err != nil {
			a.respondError(w, r, err)
			return
		}
		next(w, r)
	}
}
