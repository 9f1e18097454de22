package alertmanager

import (
	"fmt"
	"slices"
	texttemplate "text/template"

	"github.com/prometheus/alertmanager/template"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
)

// chatTemplates are the default templates that put the texts of alerts where a chat service reads markup.
var chatTemplates = []string{
	"slack.default.title",
	"mattermost.default.title", "mattermost.default.text",
	"discord.default.title", "discord.default.message",
	"msteams.default.summary", "msteams.default.title", "msteams.default.text",
	"msteamsv2.default.title", "msteamsv2.default.text",
	"rocketchat.default.title",
	"webex.default.message",
}

// escapeChatTemplates makes these templates escape the texts of alerts, which then can't mention anyone or hide the target of a link.
// Templates that replace them later get the original texts.
func escapeChatTemplates(templates *texttemplate.Template) error {
	templates.Funcs(texttemplate.FuncMap{"_escaped": escapedCopy})
	for _, name := range chatTemplates {
		original := name + ".unescaped"
		if _, err := templates.AddParseTree(original, templates.Lookup(name).Tree); err != nil {
			return err
		}
		if _, err := templates.New(name).Parse(fmt.Sprintf("{{ template %q (_escaped .) }}", original)); err != nil {
			return err
		}
	}
	return nil
}

// escapedCopy returns the data of a notification with its texts escaped. A user's template may pass something else, which stays.
func escapedCopy(dot any) any {
	data, ok := dot.(*template.Data)
	if !ok {
		return dot
	}
	escaped := *data
	escaped.Alerts = slices.Clone(data.Alerts)
	escapeTexts(&escaped, robot.Escape)
	return &escaped
}

// escapeTexts replaces the labels, annotations and links of the alerts. It does not change the maps that it replaces.
func escapeTexts(data *template.Data, escape func(string) string) {
	escapeSets := func(sets ...*template.KV) {
		for _, set := range sets {
			safe := make(template.KV, len(*set))
			for name, value := range *set {
				safe[escape(name)] = escape(value)
			}
			*set = safe
		}
	}
	escapeSets(&data.GroupLabels, &data.CommonLabels, &data.CommonAnnotations, &data.RouteLabels)
	for i := range data.Alerts {
		a := &data.Alerts[i]
		escapeSets(&a.Labels, &a.Annotations)
		a.GeneratorURL = escape(a.GeneratorURL)
	}
}
