package alertmanager

import (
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

// linkTemplates are the default templates that consist of receiverLink. Opsgenie's source is not among them, because the service
// limits it to 100 characters.
var linkTemplates = []string{
	"slack.default.titlelink", "mattermost.default.titlelink", "rocketchat.default.titlelink",
	"pagerduty.default.clientURL", "pushover.default.url",
}

// maxFilterBytes leaves room for the rest of a link within Pushover's limit of 512 characters.
const maxFilterBytes = 300

// narrowLinks makes the linkTemplates select the alerts of their message. library is a copy of the templates from before the user's
// files were parsed. What these have redefined stays, since it may lead to another program.
func narrowLinks(templates, library *texttemplate.Template) error {
	templates.Funcs(texttemplate.FuncMap{"_filter": filterParameter})
	redefined := func(name string) bool { return templates.Lookup(name).Tree != library.Lookup(name).Tree }
	for _, name := range linkTemplates {
		if redefined(receiverLink) || redefined(name) {
			continue
		}
		if _, err := templates.New(name).Parse(fmt.Sprintf("{{ template %q . }}{{ _filter . }}", receiverLink)); err != nil {
			return err
		}
	}
	return nil
}

// plainText matches the names and values that need no escaping in a filter, and that robot.Escape can't have changed.
var plainText = regexp.MustCompile(`^[\pL\pN_.:/+=-]+$`)

// filterParameter returns the parameter of a link that selects the alerts of a message by their common labels, beginning with those
// of the group. It leaves out labels that are not plain or do not fit, which only widens the selection. A user's template may pass
// something other than the data of a message.
func filterParameter(dot any) string {
	data, ok := dot.(*template.Data)
	if !ok {
		return ""
	}

	var matchers []string
	filter := ""
	group := data.GroupLabels.Names()
	for _, name := range slices.Concat(group, data.CommonLabels.Remove(group).Names()) {
		value := data.CommonLabels[name]
		if !plainText.MatchString(name) || !plainText.MatchString(value) {
			continue
		}
		more := append(slices.Clip(matchers), name+`="`+value+`"`)
		longer := "&filter=" + url.QueryEscape("{"+strings.Join(more, ",")+"}")
		if len(longer) <= maxFilterBytes {
			matchers, filter = more, longer
		}
	}
	return filter
}
