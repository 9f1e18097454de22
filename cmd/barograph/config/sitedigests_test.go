package config

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReplicaLabelThatAlertsDropIsNoDifference(t *testing.T) {
	const dropReplica = "{action: keep, source_labels: [severity], regex: page}, {action: labeldrop, regex: replica}"
	site := func(labels, relabeling string) *File {
		f, err := loadWithScopes(t, nil, fmt.Sprintf(`
global: {external_labels: {%s}}
alerting: {alert_relabel_configs: [%s]}
barograph: {follow: {urls: ['http://other:11013'], mode: active}}
`, labels, relabeling))
		require.NoError(t, err)
		return f
	}

	a, b := site("replica: a, team: x", dropReplica), site("replica: b, team: x", dropReplica)
	require.Equal(t, a.ActiveDigests(), b.ActiveDigests())
	require.Equal(t, a.SiteDigests(), b.SiteDigests())
	require.NotEqual(t, a.ActiveDigests(), site("replica: b, team: y", dropReplica).ActiveDigests())
	require.NotEqual(t, site("replica: a", "").ActiveDigests(), site("replica: b", "").ActiveDigests())
}
