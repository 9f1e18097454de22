package site

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/standby"
)

// Otherwise the list of backups would advise removing those of the running primary.
func TestDrillSucceedsNoCluster(t *testing.T) {
	var m standby.Cursor
	m.Primary = "ab12"
	require.Equal(t, []string{"ab12"}, Followed(m))

	m.Site.Drill = true
	require.Empty(t, Followed(m))
}
