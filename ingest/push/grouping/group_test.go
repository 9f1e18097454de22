package grouping

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorShortensLabelBetweenCharacters(t *testing.T) {
	// The limit of 200 bytes falls inside the 67th of these characters.
	label := strings.Repeat("世", 100)

	_, err := Parse("/metrics/job/j/"+label, true)
	require.EqualError(t, err, `the label "`+strings.Repeat("世", 66)+`..." has no value`)
}
