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
	commonconfig "github.com/prometheus/common/config"

	"github.com/barograph-db/barograph/ruler/alertmanager/robot"
	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/base/secretfile"
	"github.com/barograph-db/barograph/storage/base/yamlfile"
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
	robot    *robot.Robot
	config   robot.Config
	owner    *Config
	receiver string
	logger   *slog.Logger
}

func (c *Config) buildRobots(list integrationList, logger *slog.Logger, opts []commonconfig.HTTPClientOption) error {
	dir, receiver := c.sources.Dir, c.file.Receivers[list.receiver].Name
	var entries []robot.Config
	if err := yamlfile.Strict(list.value, &entries); err != nil {
		return err
	}
	for i, e := range entries {
		e.URLFile, e.SecretFile = commonconfig.JoinDir(dir, e.URLFile), commonconfig.JoinDir(dir, e.SecretFile)
		e.HTTPConfig.SetDirectory(dir)
		n := &robotNotifier{config: e, owner: c, receiver: receiver, logger: logger.With("receiver", receiver)}
		client, err := secretfile.NewClient(*cmp.Or(e.HTTPConfig, c.file.Global.HTTPConfig), list.kind, opts...)
		if err == nil {
			n.robot, err = robot.New(robot.Kind(list.kind), e, client, &c.shared.limiter)
		}
		if err = cmp.Or(err, checkSyntax("title", e.Title), checkSyntax("text", e.Text)); err != nil {
			return yamlfile.At(list.value.Content[i], "%s: %v", list.key.Value, err)
		}

		to := c.addIntegration(receiver, notify.NewIntegration(n, n, list.kind, i, receiver))
		to.robot, to.maxSends = n.robot, 1 // One at a time, so that the most urgent goes first at the rate limit.
	}
	return nil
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
	sent, _ := ctx.Value(messageKey{}).(*message)
	data := notify.GetTemplateData(ctx, n.owner.templates, changesFirst(alerts, sent.added), slog.New(slog.DiscardHandler))
	whole, summary := newExpander(n.owner.textTemplates, data), robot.Escape(sent.summary())
	groups := []*expander{whole}
	if len(sent.merged) > 0 && n.config.Text != "" {
		groups = n.split(sent)
	}

	m, err := n.compose(whole, groups, n.config, summary)
	if err != nil { // The alert matters more than its looks.
		n.logger.Error("The template of a robot has failed; sending the default text", "err", err)
		fallback := robot.Config{Title: n.config.Title} // It may have the keyword that the robot requires.
		if _, err := whole.expand(fallback.Title, len(alerts)); err != nil {
			fallback.Title = ""
		}
		m, err = n.compose(whole, []*expander{whole}, fallback, strings.TrimSpace("The template of this message has failed; see the log. "+summary))
	}
	if err != nil {
		return notify.Unrecoverable(err, notify.DefaultReason)
	}
	if err := n.robot.Send(ctx, m); err != nil {
		return notify.Retry(0, err, notify.DefaultReason)
	}
	return notify.Success()
}

// split returns an expander for each group of a merged message. Templates rely on what the alerts of a group have in common.
func (n *robotNotifier) split(m *message) (groups []*expander) {
	rest := m.alerts
	for _, g := range m.merged {
		alerts := changesFirst(libraryAlerts(rest[:g.Alerts]), m.added)
		rest = rest[g.Alerts:]
		routeLabels := n.owner.expandRouteLabels(n.receiver, &message{groupLabels: g.Labels, routeLabels: g.RouteLabels, reason: m.reason}, alerts)
		data := n.owner.templates.Data(n.receiver, g.Labels, routeLabels, m.reason.String(), alerts...)
		groups = append(groups, newExpander(n.owner.textTemplates, data))
	}
	return groups
}

// expandGroups expands a template for one group after the other, until it has had some alerts.
func expandGroups(groups []*expander, template string, alerts int) (string, error) {
	var texts []string
	for i := 0; i < len(groups) && alerts > 0; i++ {
		shown := min(alerts, len(groups[i].data.Alerts))
		text, err := groups[i].expand(template, shown)
		if err != nil {
			return "", err
		}
		texts = append(texts, text)
		alerts -= shown
	}
	return strings.Join(texts, "\n\n"), nil
}

// compose builds a message from the templates of a configuration. A preface, if any, is its first paragraph.
func (n *robotNotifier) compose(e *expander, groups []*expander, c robot.Config, preface string) (robot.Message, error) {
	all := len(e.data.Alerts)
	title, err := e.expand(cmp.Or(c.Title, robotTitle), all)
	link, linkErr := e.expand(robotLink, all)
	if err := errors.Join(err, linkErr); err != nil {
		return robot.Message{}, err
	}
	link += e.filter
	if preface != "" {
		preface += "\n\n"
	}
	return n.robot.Compose(title, all, func(shown int) (string, error) {
		text, err := expandGroups(groups, cmp.Or(c.Text, robotText), shown)
		switch {
		case c.Text == "":
			text = title + text + "\n\n" + link
		case strings.TrimSpace(text) == "": // The services reject that. Many templates forget resolved alerts.
			text = title
		}
		return preface + text, err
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
