package wire

import (
	"errors"
	"testing"

	"github.com/stretchr/testify/require"
)

// A standby recognizes by this text that its primary is too old to have a catalog.
func TestTextOfARejectedCatalogIsPinned(t *testing.T) {
	const ofRelease020 = "malformed message between a region and its copy: question of kind 5"
	require.True(t, RejectsCatalog(errors.New(ofRelease020)))
	require.False(t, RejectsCatalog(errors.New("malformed message between a region and its copy: question of kind 6")))
}
