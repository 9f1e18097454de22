package config

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUI(t *testing.T) {
	dir := t.TempDir()
	load := func(ui string) (*File, error) {
		name := filepath.Join(dir, "barograph.yml")
		require.NoError(t, os.WriteFile(name, []byte("barograph: {ui: {"+ui+"}}"), 0o600))
		return CheckFile(name, "", nil)
	}
	f, err := load("alertmanager_url: 'https://example.com/alerts/', dashboards: boards")
	require.NoError(t, err)
	require.Equal(t, "https://example.com/alerts", f.AlertmanagerURL())
	require.Equal(t, filepath.Join(dir, "boards"), f.DashboardFolder())
	f, err = load("")
	require.NoError(t, err)
	require.Empty(t, f.AlertmanagerURL()+f.DashboardFolder())

	for _, text := range []string{"javascript:alert(1)", "example.com:9093", "/alerts", "http://", "http://u:secret@a", "http://u:secret@a:b", "http://a/#/silences", "http://a?b"} {
		_, err := load("alertmanager_url: '" + text + "'")
		require.ErrorContains(t, err, "barograph.ui.alertmanager_url must", text)
		require.NotContains(t, err.Error(), "secret")
	}
}
