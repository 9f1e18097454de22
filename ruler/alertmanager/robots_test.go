package alertmanager

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func withReceiver(integrations string) string {
	return strings.Replace(basic, "webhook_configs: [{url: 'http://hooks/hook'}]", integrations, 1)
}

// textOf returns the text of any robot's message.
func textOf(t testing.TB, m received) string {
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

http://barograph/#/alerts?receiver=hook&filter=%7Balertname%3D%22A%22%2Cid%3D%22a%22%7D`, textOf(r.t, m))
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
			time.Sleep(time.Second)
		}
		time.Sleep(2 * time.Minute)
		require.NoError(r.t, r.nodes[0].Reload())
		time.Sleep(3 * time.Minute)
		got := r.take()
		groups := 0
		for _, m := range got {
			merged := 1
			_, _ = fmt.Sscanf(textOf(r.t, m), "%d groups in one message", &merged) // Other messages have one group.
			groups += merged
		}
		require.Equal(r.t, 100, groups)
		for i := range got[20:] {
			require.Greater(r.t, got[i+20].at-got[i].at, time.Minute)
		}
	})
}

// dingTalkByID has a group for each alert.
func dingTalkByID(keys string) string {
	return strings.Replace(withReceiver("dingtalk_configs: [{url: 'http://hooks/a', "+keys+"}]"), "[alertname]", "[id]", 1)
}

func numbered(count int) (alerts []string) {
	for i := range count {
		alerts = append(alerts, fmt.Sprint(i))
	}
	return alerts
}

func TestRareAlertPassesAStorm(t *testing.T) {
	inRig(t, dingTalkByID("text: 'host {{ .GroupLabels.id }}/{{ .CommonLabels.id }};'"), func(r *rig) {
		r.respondWith(answer(`{"errcode":0}`))
		r.fire(append(numbered(300), "rare alertname=Rare")...)
		time.Sleep(20 * time.Second)
		var texts []string
		for _, m := range r.take() {
			texts = append(texts, textOf(r.t, m))
		}
		require.Len(r.t, texts, 20-spareMessages)
		require.Equal(r.t, "host rare/rare;", texts[0])
		require.Contains(r.t, texts[1], "22 groups in one message, because of the rate limit: A (22)")
		for _, id := range numbered(300) {
			require.Contains(r.t, strings.Join(texts, ""), "host "+id+"/"+id+";")
		}
	})
}

func TestHangingRequestOfARobot(t *testing.T) {
	inRig(t, dingTalkByID(""), func(r *rig) {
		r.respondWith(hang)
		r.fire("a")
		time.Sleep(11 * time.Second)
		r.respondWith(answer(`{"errcode":0}`))
		r.fire("b")
		time.Sleep(20 * time.Second)
		require.Len(r.t, r.take(), 2)
	})
}

func TestRetriesLeaveTheRateToFirstAttempts(t *testing.T) {
	inRig(t, dingTalkByID(""), func(r *rig) {
		r.respondWith(answer(`{"errcode":310000,"errmsg":"keywords not in content"}`))
		r.fire(numbered(10)...)
		time.Sleep(3 * time.Minute)
		r.fire("new")
		time.Sleep(11 * time.Second)
		require.True(r.t, slices.ContainsFunc(r.take(), func(m received) bool { return strings.Contains(m.body, "id=new") }))
	})
}

func TestRobotSettings(t *testing.T) {
	for name, c := range map[string]struct{ keys, text, body string }{
		"mentions": {
			"text: hello @lisi, at_mobiles: ['138'], at_user_ids: [li]", "hello @lisi\n\n@138 @li", `"at":{"atMobiles":["138"],"atUserIds":["li"],"isAtAll":false}`,
		},
		"link":       {keys: `text: '{{ printf "id=%s" .CommonLabels.id | urlquery }}'`, text: "id%3Drabbit%40mq"},
		"comparison": {keys: `text: '{{ eq .CommonLabels.id "rabbit@mq" }} {{ match "@" .CommonLabels.id }} {{ ne (len .Alerts) 1 }}'`, text: "true true false"},
		"failure":    {`title: keyword, text: 'cut {{ .Annotations.summary }}'`, "has failed; see the log.\n\nkeyword", "alertname=A"},
	} {
		t.Run(name, func(t *testing.T) {
			inRig(t, dingTalkByID(c.keys), func(r *rig) {
				r.respondWith(answer(`{"errcode":0}`))
				r.fire("rabbit@mq")
				time.Sleep(15 * time.Second)
				got := r.take()[0]
				require.Contains(r.t, textOf(r.t, got), c.text)
				require.Contains(r.t, got.body, c.body)
			})
		})
	}
}

func TestInvalidMentions(t *testing.T) {
	for _, entry := range []string{"", "138,139", "@138", "{{.CommonLabels.owner}}"} {
		_, err := loadFiles(t, map[string]string{"alertmanager.yml": dingTalkByID("at_mobiles: ['" + entry + "']")})
		require.ErrorContains(t, err, "must be one number or ID", entry)
	}
}
