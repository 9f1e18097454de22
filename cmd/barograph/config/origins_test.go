package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOrigins(t *testing.T) {
	var origins Origins
	require.NoError(t, origins.Set("HTTPS://Karma.example.org:443/,http://karma:8080"))
	require.Equal(t, Origins{"https://karma.example.org", "http://karma:8080"}, origins)
	for _, bad := range []string{"*", "null", "karma:8080", "http://*.example.org", "http://karma/alerts", "http://user@karma"} {
		require.ErrorContains(t, origins.Set(bad), "is not an origin", bad)
	}
}
