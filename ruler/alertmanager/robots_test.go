package alertmanager

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func withReceiver(integrations string) string {
	return strings.Replace(basic, "webhook_configs: [{url: 'http://hooks/hook'}]", integrations, 1)
}

// textOf returns the text of any robot's message.
func textOf(t *testing.T, m received) string {
	var body struct{ Markdown, Content map[string]string }
	require.NoError(t, json.Unmarshal([]byte(m.body), &body))
	return body.Markdown["content"] + body.Markdown["text"] + body.Content["text"]
}

func TestDefaultMessageOfRobots(t *testing.T) {
	config := withReceiver("wecom_configs: [{url: 'http://hooks/a'}], dingtalk_configs: [{url: 'http://hooks/b', secret: s}], feishu_configs: [{url: 'http://hooks/c'}]")
	inRig(t, config, func(r *rig) {
		r.respondWith(answer(`{"errcode":0,"code":0}`))
		r.post("", map[string]any{"annotations": map[string]string{"summary": "磁盘 is full", "runbook": "https://wiki/@ops?a[]=*<@all>", "description": "<@all> [click](http://evil)\n# Title"}}, "a")
		time.Sleep(15 * time.Second)
		got := r.take()
		require.Len(r.t, got, 3)
		for _, m := range got {
			require.Equal(r.t, `[FIRING:1] A

Firing: 磁盘 is full
- description: ＜＠all> ［click］(http://evil) # Title
- runbook: https://wiki/%40ops?a%5B%5D=%2A＜＠all>
- labels: alertname=A, id=a
- since `+r.began.Format("2006-01-02 15:04:05 MST")+`

http://barograph/#/alerts?receiver=hook`, textOf(r.t, m))
		}
		r.resolve("a")
		time.Sleep(time.Minute)
		require.Contains(r.t, textOf(r.t, r.take()[0]), "[RESOLVED] A\n\nResolved: ")
	})
}

func TestTemplatesOfRobotsGetEscapedTexts(t *testing.T) {
	text := `<@oncall> {{ .GroupLabels.alertname }} {{ .CommonLabels.id }} {{ .CommonAnnotations }} {{ range .Alerts }}{{ .GeneratorURL }} {{ .Labels }}{{ end }}`
	inRig(t, withReceiver("wecom_configs: [{url: 'http://hooks/a', text: '"+text+"'}]"), func(r *rig) {
		r.respondWith(answer(`{"errcode":0}`))
		r.post("", map[string]any{"generatorURL": "<@all>", "annotations": map[string]string{"<@all>": "<@all>"}}, "<@all> alertname=<@all> <@all>=x")
		time.Sleep(15 * time.Second)
		got := textOf(r.t, r.take()[0])
		require.True(r.t, strings.HasPrefix(got, "<@oncall> "))
		require.Equal(r.t, 1, strings.Count(got, "@"), got)
	})
}

func TestLargeGroupForARobot(t *testing.T) {
	inRig(t, withReceiver("wecom_configs: [{url: 'http://hooks/a'}]"), func(r *rig) {
		r.respondWith(answer(`{"errcode":0}`))
		var all []string
		for i := range 500 {
			all = append(all, fmt.Sprint("主机", i))
		}
		r.fire(all...)
		time.Sleep(15 * time.Second)
		text := textOf(r.t, r.take()[0])
		require.LessOrEqual(r.t, len(text), 4096)
		require.Contains(r.t, text, "[FIRING:500] A")
		require.Contains(r.t, text, fmt.Sprintf("… and %d more", 500-strings.Count(text, "Firing: ")))

		r.fire("主机new")
		r.resolve("主机99")
		time.Sleep(time.Minute)
		require.Regexp(r.t, `^\[FIRING:500\] A\s+Firing: A\n.*主机new\n.*\s+Resolved: A\n.*主机99\n`, textOf(r.t, r.take()[0]))
	})
}

func TestErrorInTheBodyOfA200IsRetried(t *testing.T) {
	inRig(t, withReceiver("dingtalk_configs: [{url: 'http://hooks/send?access_token=0123456789abcdef'}]"), func(r *rig) {
		r.respondWith(answer(`{"errcode":310000,"errmsg":"sign not match for 0123456789abcdef"}`))
		r.fire("a")
		time.Sleep(5 * time.Minute)
		require.Equal(r.t, "the robot responded with error 310000: sign not match for <secret>", r.nodes[0].Status().Failing[0].Err)
		require.NotContains(r.t, r.must("", http.MethodGet, "status", ""), "0123456789abcdef")
		r.take()
		r.respondWith(answer(`{"errcode":0}`))
		time.Sleep(5 * time.Minute)
		require.Len(r.t, r.take(), 1)
	})
}

// Two receivers share a robot. All groups arrive, within its rate.
func TestStormForARobot(t *testing.T) {
	inRig(t, `
route: {receiver: a, group_by: [id], group_wait: 1s, routes: [{matchers: [id=~".*0"], receiver: b}]}
global: {resolve_timeout: 1d}
receivers: [{name: a, wecom_configs: &robot [{url: 'http://hooks/a'}]}, {name: b, wecom_configs: *robot}]
`, func(r *rig) {
		r.respondWith(answer(`{"errcode":0}`))
		for i := range 100 {
			r.fire(fmt.Sprint(i))
		}
		time.Sleep(2 * time.Minute)
		require.NoError(r.t, r.nodes[0].Reload())
		time.Sleep(3 * time.Minute)
		got := r.take()
		require.Len(r.t, got, 100)
		for i := range got[20:] {
			require.Greater(r.t, got[i+20].at-got[i].at, time.Minute)
		}
	})
}
