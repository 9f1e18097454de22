package alertmanager

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

const markup = "<!channel>[runbook](http://other)"

// messageWithMarkup returns what an integration sends for an alert with markup in a label and an annotation.
func messageWithMarkup(t *testing.T, integration string) (text string) {
	inRig(t, withReceiver(integration), func(r *rig) {
		r.respondWith(answer("ok"))
		r.post("", map[string]any{"annotations": map[string]string{"summary": markup}}, markup)
		time.Sleep(15 * time.Second)
		got := r.take()
		require.NotEmpty(r.t, got)
		var body any
		require.NoError(r.t, json.Unmarshal([]byte(got[0].body), &body))
		text = fmt.Sprint(body)
	})
	return text
}

func TestDefaultChatMessagesHaveNoMarkupOfAlerts(t *testing.T) {
	for _, integration := range []string{
		"slack_configs: [{api_url: 'http://hooks/a'}]",
		"mattermost_configs: [{webhook_url: 'http://hooks/a'}]",
		"discord_configs: [{webhook_url: 'http://hooks/a'}]",
		"msteams_configs: [{webhook_url: 'http://hooks/a'}]",
		"msteamsv2_configs: [{webhook_url: 'http://hooks/a'}]",
		"rocketchat_configs: [{api_url: 'http://hooks/', token: a, token_id: b}]",
		"webex_configs: [{api_url: 'http://hooks/a', room_id: a, http_config: {authorization: {credentials: b}}}]",
	} {
		text := messageWithMarkup(t, integration)
		require.Contains(t, text, "＜!channel>［runbook］(http://other)", integration)
		require.NotContains(t, text, "<!channel>", integration)
		require.NotContains(t, text, "[runbook]", integration)
	}
}

func TestOwnChatTemplatesKeepTheirMarkup(t *testing.T) {
	text := messageWithMarkup(t, `slack_configs: [{api_url: 'http://hooks/a', text: '<@oncall> {{ .CommonAnnotations.summary }}'}]`)
	require.Contains(t, text, "<@oncall> "+markup)
}
