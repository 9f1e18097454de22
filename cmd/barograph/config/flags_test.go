package config

import (
	"testing"

	"github.com/alecthomas/kingpin/v2"
	"github.com/stretchr/testify/require"
)

// A node returns the current values of its flags, and knows the flags that were changed.
func TestFlags(t *testing.T) {
	cfg := Flags{Values: map[string]string{"log.level": "info"}}
	app := kingpin.New("barograph", "")
	clause := app.Command("serve", "")
	cfg.Register(clause)
	_, err := app.Parse([]string{"serve", "--node.name=n1", "--query.timeout=30s", "--cluster.hold-time=5m", "--cluster.zone=a", "--web.enable-admin-api"})
	require.NoError(t, err)
	for _, f := range clause.Model().Flags {
		cfg.Values[f.Name] = f.Value.String()
	}
	require.Equal(t, "0s", cfg.Values["query.lookback-delta"])
	require.NoError(t, cfg.EnsureDefaults())
	file := Barograph{Query: Query{MaxConcurrency: 7}}
	file.ensureDefaults(0)

	flags := cfg.Effective(cfg.Override(file), 1<<30, "http://n1:11013")
	for name, want := range map[string]string{
		"node.name": "n1", "query.timeout": "30s", "query.lookback-delta": "5m", "query.max-concurrency": "7", "query.cache-bytes": "32MiB", "storage.retention": "30d",
		"storage.retention-size": "0B", "storage.out-of-order-window": "30d", "web.external-url": "http://n1:11013", "web.route-prefix": "/", "cluster.hold-time": "5m",
		"cluster.zone": "a", "log.level": "info", "storage.chunk-memory": "32MiB", "storage.tsdb.retention.time": "30d",
	} {
		require.Equal(t, want, flags[name], name)
	}
	require.NotEqual(t, "0", flags["query.max-samples"])
	require.Len(t, flags, len(cfg.Values)+1)
	require.Equal(t, map[string]string{"node.name": "n1", "query.timeout": "30s", "cluster.zone": "a", "web.enable-admin-api": "true"}, cfg.Changed())
}

func TestGraceIsALimitIfGiven(t *testing.T) {
	for flag, given := range map[string]bool{"--rules.alert.grace=5m": true, "--rules.catch-up=1h": false} {
		var cfg Flags
		app := kingpin.New("barograph", "")
		cfg.Register(app.Command("serve", ""))
		_, err := app.Parse([]string{"serve", flag})
		require.NoError(t, err)
		require.Equal(t, given, cfg.Rules.GraceGiven, flag)
	}
}

func TestExternalURLHasNoSecrets(t *testing.T) {
	var c Flags
	c.Web.ExternalURL = "https://u:hunter2@example.org/prefix?key=hunter2"
	require.NoError(t, c.EnsureDefaults())
	require.Equal(t, "https://example.org/prefix", c.Web.ExternalURL)

	c.Web.ExternalURL = "htps://u:hunter2@example.org"
	require.ErrorContains(t, c.Validate(), `"htps://xxxxx@example.org" is not a URL`)
}
