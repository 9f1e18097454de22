package alertmanager

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"text/template/parse"

	"github.com/prometheus/alertmanager/alert"
	"github.com/prometheus/alertmanager/notify"
	"github.com/prometheus/alertmanager/template"
	commonconfig "github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/yamlfile"
)

// The default templates of robots. They read well both as Markdown and as plain text.
const (
	robotTitle = `[{{ .Status | toUpper }}{{ with .Alerts.Firing }}:{{ len . }}{{ end }}] ` +
		`{{ or .CommonLabels.alertname (.GroupLabels.Values | join " ") "Alerts" }}`
	robotLink = `{{ .ExternalURL }}/#/alerts?receiver={{ .Receiver | urlquery }}`
	robotText = `{{ range .Alerts }}

{{ .Status | title }}: {{ or .Annotations.summary .Labels.alertname "alert" }}
{{- range (.Annotations.Remove (stringSlice "summary")).SortedPairs }}
- {{ .Name }}: {{ .Value }}
{{- end }}
- labels: {{ .Labels.String }}
- since {{ .StartsAt.Local.Format "2006-01-02 15:04:05 MST" }}
{{- if eq .Status "resolved" }}, until {{ .EndsAt.Local.Format "2006-01-02 15:04:05 MST" }}{{ end }}
{{- end }}`
)

// robotNotifier adapts a robot to the library.
type robotNotifier struct {
	robot     *robot.Robot
	config    robot.Config
	templates *template.Template
}

func (c *Config) buildRobots(list robotList, dir string, limiter *robot.Limiter, opts []commonconfig.HTTPClientOption) (all []notify.Integration, _ error) {
	var entries []robot.Config
	if err := yamlfile.Strict(list.value, &entries); err != nil {
		return nil, err
	}
	for i, e := range entries {
		e.URLFile, e.SecretFile = commonconfig.JoinDir(dir, e.URLFile), commonconfig.JoinDir(dir, e.SecretFile)
		e.HTTPConfig.SetDirectory(dir)
		n := &robotNotifier{config: e, templates: c.templates}
		client, err := commonconfig.NewClientFromConfig(*cmp.Or(e.HTTPConfig, c.file.Global.HTTPConfig), string(list.kind), opts...)
		if err == nil {
			n.robot, err = robot.New(list.kind, e, client, limiter)
		}
		if err = cmp.Or(err, checkSyntax("title", e.Title), checkSyntax("text", e.Text)); err != nil {
			return nil, yamlfile.At(list.value.Content[i], "%s: %v", list.key.Value, err)
		}
		all = append(all, notify.NewIntegration(n, n, string(list.kind), i, c.file.Receivers[list.receiver].Name))
	}
	return all, nil
}

func checkSyntax(name, text string) error {
	tree := parse.New(name)
	tree.Mode = parse.SkipFuncCheck
	_, err := tree.Parse(text, "", "", map[string]*parse.Tree{})
	return err
}

// SendResolved implements notify.ResolvedSender.
func (n *robotNotifier) SendResolved() bool {
	return n.config.SendResolved == nil || *n.config.SendResolved
}

// Notify implements notify.Notifier.
func (n *robotNotifier) Notify(ctx context.Context, alerts ...*alert.Alert) notify.NotifyVerdict {
	added, _ := ctx.Value(addedKey{}).(state.Set)
	m, err := n.compose(escaped(notify.GetTemplateData(ctx, n.templates, changesFirst(alerts, added), slog.New(slog.DiscardHandler))))
	if err != nil {
		return notify.Unrecoverable(err, notify.DefaultReason)
	}
	if err := n.robot.Send(ctx, m); err != nil {
		return notify.Retry(0, err, notify.DefaultReason)
	}
	return notify.Success()
}

func (n *robotNotifier) compose(data *template.Data) (robot.Message, error) {
	title, err := n.templates.ExecuteTextString(cmp.Or(n.config.Title, robotTitle), data)
	link, linkErr := n.templates.ExecuteTextString(robotLink, data)
	if err := errors.Join(err, linkErr); err != nil {
		return robot.Message{}, err
	}
	return n.robot.Compose(title, len(data.Alerts), func(shown int) (string, error) {
		some := *data
		some.Alerts = data.Alerts[:shown]
		text, err := n.templates.ExecuteTextString(cmp.Or(n.config.Text, robotText), &some)
		switch {
		case n.config.Text == "":
			return title + text + "\n\n" + link, err
		case strings.TrimSpace(text) == "": // The services reject that. Many templates forget resolved alerts.
			return title, err
		}
		return text, err
	})
}

// changesFirst puts new alerts before resolved ones, and these before the rest, since the last ones may not fit into the message.
func changesFirst(alerts []*alert.Alert, added state.Set) []*alert.Alert {
	var fresh, resolved, rest []*alert.Alert
	for _, a := range alerts {
		switch {
		case a.Resolved():
			resolved = append(resolved, a)
		case added.Has(state.HashOf(a.Labels)):
			fresh = append(fresh, a)
		default:
			rest = append(rest, a)
		}
	}
	return slices.Concat(fresh, resolved, rest)
}

// escaped makes the texts of alerts harmless.
func escaped(d *template.Data) *template.Data {
	escape := func(sets ...*template.KV) {
		for _, set := range sets {
			safe := make(template.KV, len(*set))
			for name, value := range *set {
				safe[robot.Escape(name)] = robot.Escape(value)
			}
			*set = safe
		}
	}
	escape(&d.GroupLabels, &d.CommonLabels, &d.CommonAnnotations, &d.RouteLabels)
	for i := range d.Alerts {
		a := &d.Alerts[i]
		escape(&a.Labels, &a.Annotations)
		a.GeneratorURL = robot.Escape(a.GeneratorURL)
	}
	return d
}
