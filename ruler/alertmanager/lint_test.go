package alertmanager

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestMistakesLoadWithAWarning(t *testing.T) {
	slack := func(keys string) string { return withReceiver("slack_configs: [{api_url: 'http://h/', " + keys + "}]") }
	for name, c := range map[string]struct{ config, template, warning string }{
		"missing end":       {config: slack("text: '{{ range .Alerts }}'"), warning: "text fails for a sample alert"},
		"unknown function":  {config: slack("text: '{{ upper .Status }}'"), warning: `"upper" not defined`},
		"variable of rules": {config: slack("title: '{{ $labels.job }}'"), warning: "title fails for a sample alert"},
		"outside range":     {config: slack("text: '{{ .Annotations.summary }}'"), warning: "Annotations"},
		"only firing":       {config: slack("send_resolved: true, text: '{{ index .Alerts.Firing 0 }}'"), warning: "fails for a resolved alert"},
		"nested call":       {slack(`text: '{{ template "a" . }}'`), `{{ define "a" }}{{ template "b" . }}{{ end }}`, `"b" not defined`},
		"redefined default": {slack(""), `{{ define "slack.default.text" }}{{ .Labels }}{{ end }}`, "text fails for a sample alert"},
		"GBK":               {basic, "\xb8\xe6\xbe\xaf", "is not in UTF-8"},
		"missing file":      {config: withReceiver("wecom_configs: [{url_file: gone}]"), warning: "gone: no such file"},
		"empty file":        {config: withReceiver("wecom_configs: [{url_file: a.tmpl}]"), warning: "a.tmpl is empty"},
		"unused receiver": {
			config:  withReceiver("}, {name: unused, webhook_configs: [{url: 'http://h/', http_config: {tls_config: {ca_file: gone}}}]"),
			warning: "which no route uses",
		},
	} {
		loaded, err := loadFiles(t, map[string]string{"alertmanager.yml": c.config + "templates: [a.tmpl]\n", "a.tmpl": c.template})
		require.NoError(t, err, name)
		require.Contains(t, strings.Join(loaded.Warnings, "\n"), c.warning, name)
	}
}

func TestFailingTemplateDoesNotCountAsSent(t *testing.T) {
	inRig(t, withReceiver("slack_configs: [{api_url: 'http://hooks/a', title: '{{ $labels.job }}'}]"), func(r *rig) {
		r.fire("a")
		r.expect(2 * time.Minute)
		require.Contains(r.t, r.nodes[0].Status().Failing[0].Err, "expand title")
	})
}
