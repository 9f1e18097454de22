package access

import (
	"net/http"
	"net/url"
	"strings"

	"github.com/barograph-db/barograph/storage/scope"
)

// CheckExtra returns a handler that refuses those of scope.ExtraParameters that the route would ignore.
func (r *Route) CheckExtra(next http.Handler) http.Handler {
	if r.Roles == Public { // These routes have no data.
		return next
	}
	return http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
		if !strings.Contains(req.URL.RawQuery, "extra") {
			next.ServeHTTP(w, req)
			return
		}

		params, err := url.ParseQuery(req.URL.RawQuery) // Handlers would leave out what can't be parsed.
		if err == nil {
			err = scope.RefuseExtra(params, r.extra...)
		}
		if err != nil {
			r.Refuse(w, req, http.StatusBadRequest, err.Error())
			return
		}
		next.ServeHTTP(w, req)
	})
}
