package alertmanager

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

// loadFiles loads alertmanager.yml from some files, given as names and texts.
func loadFiles(t *testing.T, files map[string]string) (*Config, error) {
	dir := t.TempDir()
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	return Load(Options{File: filepath.Join(dir, "alertmanager.yml"), ExternalURL: &url.URL{}})
}

func TestAllIntegrations(t *testing.T) {
	c, err := loadFiles(t, map[string]string{"token": "t", "alertmanager.yml": `
global: {smtp_smarthost: 'mail:25', smtp_from: a@example.com, http_config: {authorization: {credentials_file: token}}}
route: {receiver: all, routes: [{matchers: ['"host.name"="a"']}, {match_re: {a: b}}]}
receivers:
- name: all
  discord_configs: [{webhook_url: 'http://h/'}]
  email_configs: [{to: b@example.com}]
  incidentio_configs: [{url: 'http://h/'}]
  jira_configs: [{api_url: 'http://h/', project: p, issue_type: Bug}]
  mattermost_configs: [{webhook_url: 'http://h/'}]
  msteams_configs: [{webhook_url: 'http://h/'}]
  msteamsv2_configs: [{webhook_url: 'http://h/'}]
  opsgenie_configs: [{api_key: k}]
  pagerduty_configs: [{routing_key: k}]
  pushover_configs: [{user_key: k, token: t}]
  rocketchat_configs: [{token: t, token_id: i}]
  slack_configs: [{api_url: 'http://h/'}]
  sns_configs: [{topic_arn: arn}]
  telegram_configs: [{bot_token: t, chat_id: 1}]
  victorops_configs: [{api_key: k, routing_key: r}]
  webex_configs: [{room_id: r, http_config: {authorization: {credentials: c}}}]
  webhook_configs: [{url: 'http://h/', http_config: {authorization: {credentials_file: token}}}]
  wechat_configs: [{api_secret: s, corp_id: c}]
  wecom_configs: [{url_file: token}]
  dingtalk_configs: [{url: 'http://h/', secret_file: token}]
  feishu_configs: [{url: 'http://h/', secret: s, send_resolved: false}]
`})
	require.NoError(t, err)
	require.Len(t, c.receivers["all"], 21)
	require.False(t, c.receivers["all"][20].SendResolved())
	require.FileExists(t, c.file.Receivers[0].WebhookConfigs[0].HTTPConfig.Authorization.CredentialsFile)
	require.FileExists(t, c.file.Receivers[0].SlackConfigs[0].HTTPConfig.Authorization.CredentialsFile)
}

func TestEmptyEntryInIntegration(t *testing.T) {
	c, err := loadFiles(t, map[string]string{"alertmanager.yml": `
route: {receiver: a}
receivers: [{name: a, slack_configs: [{api_url: 'http://h/', fields: [null, {title: t, value: v}]}]}]
`})
	require.NoError(t, err)
	require.Equal(t, []string{`receiver "a": an empty entry of fields is ignored`}, c.Warnings)
	fields := c.file.Receivers[0].SlackConfigs[0].Fields
	require.Len(t, fields, 1)
	require.Equal(t, "t", fields[0].Title)
}

func TestEmptyGlobalKeys(t *testing.T) {
	c, err := loadFiles(t, map[string]string{"alertmanager.yml": `
global: {smtp_smarthost: 'mail:25', smtp_from: a@example.com, smtp_tls_config: null, rocketchat_api_url: null}
route: {receiver: a}
receivers: [{name: a, email_configs: [{to: b@example.com}], rocketchat_configs: [{token: t, token_id: i}]}]
`})
	require.NoError(t, err)
	require.Equal(t, []string{`receiver "a": rocketchat_api_url is empty, so its notifications fail`}, c.Warnings)
	require.NotNil(t, c.file.Receivers[0].EmailConfigs[0].TLSConfig)
}

func TestConfigErrors(t *testing.T) {
	const head = "route: {receiver: a}\nreceivers:\n- name: a\n  wecom_configs: [{url: 'http://h/'}]\n"
	for text, want := range map[string]string{
		"":                                              "no route",
		head + "  webhook_config: []":                   `5: unknown key "webhook_config"`,
		head + "global:\n  wecom_configs: []":           `6: unknown key "wecom_configs"`,
		head + "  feishu_configs:\n  - uri: x":          "6:",
		head + "  feishu_configs:\n  - {}":              "feishu_configs: exactly one of url and url_file",
		head + "  feishu_configs:\n  -":                 "feishu_configs: exactly one of url and url_file",
		head + "  webhook_configs:\n  -":                "missing webhook config",
		head + "\tslack_configs: []":                    "tab",
		head + "  - api_url: 'http://h/hidden":          "alertmanager.yml:5",
		head + "- name: a":                              "not unique",
		head + "templates: [broken.tmpl]":               "broken.tmpl:1",
		strings.Replace(head, ": a}", ": b}", 1):        `undefined receiver "b"`,
		strings.Replace(head, "}", ", routes: [~]}", 1): "empty entry",

		strings.Replace(head, "}", ", continue: true}", 1):                   "continue",
		head + "  dingtalk_configs: [{url: 'http://h/', text: '{{ end }}'}]": "dingtalk_configs: template: text",
		head + "  slack_configs: [{api_url: 'http://h/hidden%zz'}]":          `"<secret>"`,
		head + "  webhook_configs: [{url: '1.2.3.4:1/a\" hidden'}]":          `"<secret>"`,
	} {
		_, err := loadFiles(t, map[string]string{"alertmanager.yml": text, "broken.tmpl": "{{ if }}"})
		require.ErrorContains(t, err, want, text)
		require.ErrorContains(t, err, "alertmanager.yml")
		require.NotContains(t, err.Error(), "hidden")
	}
	_, err := loadFiles(t, nil)
	require.ErrorContains(t, err, "no such file")
}

func TestEncodings(t *testing.T) {
	utf16 := func(text string) string {
		out, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
		require.NoError(t, err)
		return out
	}
	for _, save := range []func(string) string{utf16, func(text string) string { return "\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n") }} {
		c, err := loadFiles(t, map[string]string{
			"alertmanager.yml": save(basic + "templates: ['*.tmpl', 'none/*']\n"), "a.tmpl": save(`{{ define "a" }}告警{{ end }}` + "\n"),
		})
		require.NoError(t, err)
		text, err := c.templates.ExecuteTextString(`{{ template "a" }}`, nil)
		require.NoError(t, err)
		require.Equal(t, "告警", text)
		require.Len(t, c.Warnings, 1)
	}
}

func TestUndefinedTemplate(t *testing.T) {
	c, err := loadFiles(t, map[string]string{"alertmanager.yml": withReceiver(
		`slack_configs: [{api_url: 'http://h/', title: '{{ template "slack.default.title" . }}', text: '{{ template "typo" . }}'}]`)})
	require.NoError(t, err)
	require.Equal(t, []string{`line 5: the template "typo" is not defined`}, c.Warnings)
}
