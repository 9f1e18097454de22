package page

import (
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// grafanaAddresses are those of a dashboard in Grafana.
var grafanaAddresses = []string{"/d/{uid}", "/d/{uid}/{title...}"}

// redirectToDashboard leads from one of the grafanaAddresses to that dashboard's page, with the same parameters.
func redirectToDashboard(w http.ResponseWriter, r *http.Request) {
	// The location is relative, since a proxy may have removed a prefix.
	root := strings.Repeat("../", strings.Count(r.URL.EscapedPath(), "/")-1)
	location := root + "dashboards?uid=" + url.QueryEscape(r.PathValue("uid"))
	if r.URL.RawQuery != "" {
		location += "&" + r.URL.RawQuery
	}
	w.Header().Set("Location", location)
	w.WriteHeader(http.StatusFound)
}

// OwnLink takes a link from an untrusted source, such as "alerts?search=disk", and returns it in a form that is relative to the
// node's root. If it does not name one of the page's views, the result is the start page.
func OwnLink(link string) string {
	link = strings.TrimPrefix(link, "./")
	name := link
	if end := strings.IndexAny(link, "?#"); end >= 0 {
		name = link[:end]
	}

	isView := name == "" || slices.Contains(views, "/"+name)
	if !isView || strings.ContainsFunc(link, unicode.IsControl) {
		return "./"
	}
	return "./" + link
}
