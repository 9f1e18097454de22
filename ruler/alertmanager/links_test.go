package alertmanager

import (
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	texttemplate "text/template"

	"github.com/prometheus/alertmanager/template"
	"github.com/stretchr/testify/require"
)

func TestFilterOfALink(t *testing.T) {
	long := strings.Repeat("x", 240)
	for name, c := range map[string]struct {
		group, common template.KV
		want          string
	}{
		"the group's labels come first": {template.KV{"site": "北京"}, template.KV{"host": "web-10:9100", "site": "北京"}, `{site="北京",host="web-10:9100"}`},
		"values with markup":            {nil, template.KV{"a": `"`, "b": `D:\backup`, "c": "<@all>", "d": "~x_ y\n"}, `{a="\"",b="D:\\backup",c="<@all>",d="~x_ y\n"}`},
		"a name with a space":           {nil, template.KV{"a b": "主机 1"}, `{"a b"="主机 1"}`},
		"labels that do not fit":        {nil, template.KV{"a": long, "b": long, "c": "1"}, `{a="` + long + `",c="1"}`},
		"nothing in common":             {template.KV{"site": "a"}, nil, ""},
	} {
		filter := filterParameter(&template.Data{GroupLabels: c.group, CommonLabels: c.common}, shortFilterBytes)
		require.Regexp(t, `^(&filter=[a-zA-Z0-9%.-]+)?$`, filter, name)
		params, err := url.ParseQuery(filter)
		require.NoError(t, err, name)
		require.Equal(t, c.want, params.Get("filter"), name)
	}
}

func TestLinkOfARobotHasTheOriginalLabels(t *testing.T) {
	templates := texttemplate.Must(texttemplate.New("").Parse(""))
	e := newExpander(templates, &template.Data{CommonLabels: template.KV{"a": "@all"}})
	filter, err := e.expand("{{ _filter . 300 }}", 0)
	require.NoError(t, err)
	require.Equal(t, "&filter=%7Ba%3D%22%40all%22%7D", filter)
}

func TestRedefinedLinksStay(t *testing.T) {
	for definition, want := range map[string]string{
		`{{ define "other" }}text{{ end }}`:                          "http://node/#/alerts?receiver=chat&filter=%7Bhost%3D%22a%22%7D",
		`{{ define "__alertmanagerURL" }}http://karma{{ end }}`:      "http://karma",
		`{{ define "slack.default.titlelink" }}http://wiki{{ end }}`: "http://wiki",
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, "alertmanager.yml")
		require.NoError(t, os.WriteFile(file, []byte("{templates: [own.tmpl], route: {receiver: chat}, receivers: [{name: chat}]}"), 0o600))
		require.NoError(t, os.WriteFile(filepath.Join(dir, "own.tmpl"), []byte(definition), 0o600))
		c, err := Load(Options{File: file, ExternalURL: &url.URL{}})
		require.NoError(t, err)

		data := &template.Data{ExternalURL: "http://node", Receiver: "chat", CommonLabels: template.KV{"host": "a"}}
		link, err := c.templates.ExecuteTextString(`{{ template "slack.default.titlelink" . }}`, data)
		require.NoError(t, err)
		require.Equal(t, want, link)
	}
}
