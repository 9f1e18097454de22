package diskfull

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The number is on disk. Raising it prevents a downgrade to releases with an older Pebble.
func TestFormatIsAsReleased(t *testing.T) { require.EqualValues(t, 24, Format) }
