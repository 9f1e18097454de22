package alertmanager

import (
	"encoding/json/jsontext"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	texttemplate "text/template"

	"github.com/prometheus/alertmanager/template"
)

// receiverLink is the library's template for the list of all alerts of a receiver. It stays as it is, since users' templates call it.
const receiverLink = "__alertmanagerURL"

// linkTemplates are the default templates that consist of receiverLink, with the room for their filters. Opsgenie's source is not
// among them, because the service limits it to 100 characters.
var linkTemplates = map[string]int{
	"slack.default.titlelink":      longFilterBytes,
	"mattermost.default.titlelink": longFilterBytes,
	"rocketchat.default.titlelink": longFilterBytes,
	"pagerduty.default.clientURL":  longFilterBytes,
	"pushover.default.url":         shortFilterBytes,
}

const (
	// shortFilterBytes leaves room for the rest of a link within Pushover's limit of 512 characters, and for the alerts in the
	// message of a robot.
	shortFilterBytes = 300
	// longFilterBytes keeps a link below the 2,000 characters that are safe for any URL.
	longFilterBytes = 1500
)

// narrowLinks makes the linkTemplates select the alerts of their message. library is a copy of the templates from before the user's
// files were parsed. What these have redefined stays, since it may lead to another program.
func narrowLinks(templates, library *texttemplate.Template) error {
	templates.Funcs(texttemplate.FuncMap{"_filter": filterParameter})
	redefined := func(name string) bool { return templates.Lookup(name).Tree != library.Lookup(name).Tree }
	for name, maxBytes := range linkTemplates {
		if redefined(receiverLink) || redefined(name) {
			continue
		}
		if _, err := templates.New(name).Parse(fmt.Sprintf("{{ template %q . }}{{ _filter . %d }}", receiverLink, maxBytes)); err != nil {
			return err
		}
	}
	return nil
}

var (
	plainName = regexp.MustCompile(`^[a-zA-Z_][\w.:]*$`)
	// markupEscaper encodes what url.QueryEscape leaves, and a chat service may read as markup.
	markupEscaper = strings.NewReplacer("+", "%20", "_", "%5F", "~", "%7E")
)

// filterParameter returns the parameter of a link that selects the alerts of a message by their common labels, beginning with those
// of the group. It leaves out labels that do not fit, which only widens the selection. A user's template may pass something other
// than the data of a message.
func filterParameter(dot any, maxBytes int) string {
	data, ok := dot.(*template.Data)
	if !ok {
		return ""
	}

	var matchers []string
	filter := ""
	group := data.GroupLabels.Names()
	for _, name := range slices.Concat(group, data.CommonLabels.Remove(group).Names()) {
		value := data.CommonLabels[name]
		if value == "" {
			continue
		}
		if !plainName.MatchString(name) {
			name = quoteJSON(name)
		}
		more := append(slices.Clip(matchers), name+"="+quoteJSON(value))
		longer := "&filter=" + markupEscaper.Replace(url.QueryEscape("{"+strings.Join(more, ",")+"}"))
		if len(longer) <= maxBytes {
			matchers, filter = more, longer
		}
	}
	return filter
}

// quoteJSON quotes a text as the search of the web UI reads it.
func quoteJSON(text string) string {
	quoted, _ := jsontext.AppendQuote(nil, text) // It replaces invalid UTF-8, as the API does.
	return string(quoted)
}
