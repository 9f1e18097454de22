package problems

import (
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/querier/api"
	"github.com/barograph-db/barograph/storage/base/envelope"
)

// problems returns the list, with commands for a URL of this node.
func (m *Monitor) problems(url string) []Problem {
	m.refresh()
	list := []Problem{}
	if found := m.list.Load(); found != nil {
		for _, p := range *found {
			list = append(list, p.At(url))
		}
	}
	return list
}

// urlFor returns the URL of this node for the client of a request: --web.external-url, or the address that the client has used.
func (m *Monitor) urlFor(r *http.Request) string {
	switch {
	case m.opts.Flags.Web.ExternalURL != "":
		return m.opts.ExternalURL
	case r.TLS != nil:
		return "https://" + r.Host
	}
	return "http://" + r.Host
}

// ServeProblems serves /api/v1/status/problems.
func (m *Monitor) ServeProblems(w http.ResponseWriter, r *http.Request) {
	envelope.Respond(w, struct {
		Problems []Problem `json:"problems"`
	}{m.problems(m.urlFor(r))})
}

// Notifications returns the list in Prometheus' format.
func (m *Monitor) Notifications() []api.Notification {
	list := []api.Notification{}
	for _, p := range m.problems(m.opts.ExternalURL) {
		list = append(list, api.Notification{Text: strings.TrimSpace(p.Text + " " + p.Mend + " " + p.Command), Date: p.Since, Active: true})
	}
	return list
}

// ServeNotifications serves /api/v1/notifications while the node starts and has no query API yet.
func (m *Monitor) ServeNotifications(w http.ResponseWriter, _ *http.Request) {
	envelope.Respond(w, m.Notifications())
}

// ServeNodes serves /api/v1/status/nodes.
func (m *Monitor) ServeNodes(w http.ResponseWriter, _ *http.Request) { envelope.Respond(w, m.status()) }
