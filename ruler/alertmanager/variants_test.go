package alertmanager

import (
	"context"
	"errors"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/alertmanager/dispatch"
	"github.com/prometheus/alertmanager/notify/email"
	"github.com/prometheus/alertmanager/notify/jira"
	"github.com/prometheus/alertmanager/notify/mattermost"
	"github.com/prometheus/alertmanager/notify/msteams"
	"github.com/prometheus/alertmanager/notify/msteamsv2"
	"github.com/prometheus/alertmanager/notify/opsgenie"
	"github.com/prometheus/alertmanager/notify/pagerduty"
	"github.com/prometheus/alertmanager/notify/pushover"
	"github.com/prometheus/alertmanager/notify/rocketchat"
	"github.com/prometheus/alertmanager/notify/slack"
	"github.com/prometheus/alertmanager/notify/sns"
	"github.com/prometheus/alertmanager/notify/telegram"
	"github.com/prometheus/alertmanager/notify/victorops"
	"github.com/prometheus/alertmanager/notify/webex"
	"github.com/prometheus/alertmanager/notify/wechat"
	commonconfig "github.com/prometheus/common/config"
	"github.com/prometheus/common/model"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/alertmanager/state"
	"github.com/barograph-db/barograph/storage/storagetest/testenv"
	"github.com/barograph-db/barograph/storage/storagetest/variants"
)

// libraryDefaults are the variables from which Alertmanager's types start when they are decoded.
var libraryDefaults = []any{
	&commonconfig.DefaultHTTPClientConfig, &dispatch.DefaultRouteOpts, &dispatch.DefaultRouteOpts.GroupBy,
	&email.DefaultEmailConfig, &jira.DefaultJiraConfig, &mattermost.DefaultMattermostConfig, &msteams.DefaultMSTeamsConfig,
	&msteamsv2.DefaultMSTeamsV2Config, &opsgenie.DefaultOpsGenieConfig, &pagerduty.DefaultPagerdutyConfig, &pagerduty.DefaultPagerdutyDetails,
	&pushover.DefaultPushoverConfig, &rocketchat.DefaultRocketchatConfig, &slack.DefaultSlackConfig, &sns.DefaultSNSConfig,
	&telegram.DefaultTelegramConfig, &victorops.DefaultVictorOpsConfig, &webex.DefaultWebexConfig, &wechat.DefaultWechatConfig,
}

func TestVariantsOfRouting(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	runVariants(t, "testdata/variants/routing.yml")
}

func TestVariantsOfIntegrations(t *testing.T) {
	testenv.Slow(t)
	testenv.NoRace(t)
	runVariants(t, "testdata/variants/integrations.yml")
}

func runVariants(t *testing.T, path string) {
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "own.tmpl"), []byte(`{{ define "own" }}text{{ end }}`), 0o600))
	opts := Options{
		File: filepath.Join(dir, "alertmanager.yml"), ExternalURL: &url.URL{},
		Dial: func(context.Context, string, string) (net.Conn, error) { return nil, errors.New("refused") },
	}
	variants.Run(t, path, variants.Reader{Defaults: libraryDefaults, Use: func(text []byte) error {
		require.NoError(t, os.WriteFile(opts.File, text, 0o600))
		c, err := Load(opts)
		if err == nil {
			useConfig(t, c)
		}
		return err
	}})
}

// useConfig shows a configuration, routes an alert by it, and notifies its receivers.
func useConfig(t *testing.T, c *Config) {
	require.NotContains(t, c.textFor(&request{}), "<error")

	now := time.Now()
	alert := &state.Alert{Labels: model.LabelSet{"alertname": "Down", "severity": "page", "team": "a"}, StartsAt: now.UnixMilli()}
	for _, rule := range c.inhibitors {
		rule.SourceMatchers.Matches(alert.Labels)
		rule.TargetMatchers.Matches(alert.Labels)
	}
	for _, route := range c.root.Match(alert.Labels) {
		c.mutedBy(route, now)
		m := c.newMessage(route, groupLabels(route, alert.Labels))
		m.alerts = []*state.Alert{alert}
		for _, to := range c.receivers[route.RouteOpts.Receiver] {
			if to.Name() == "email" || to.Name() == "sns" {
				continue // They would connect without our dialer.
			}
			if text := c.send(t.Context(), to, m).text; strings.HasPrefix(text, "the integration has failed") {
				panic(to.Name() + ": " + text) // send has recovered it.
			}
		}
	}
}
