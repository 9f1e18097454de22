package exposition

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"
)

func TestErrorShortensNameBetweenCharacters(t *testing.T) {
	// The limit of 300 bytes falls inside the hundredth of these characters.
	name := "a" + strings.Repeat("世", 200)

	err := (&Rules{LabelLimit: 1}).check(labels.FromStrings("__name__", name, "job", "j"))
	require.ErrorContains(t, err, `"a`+strings.Repeat("世", 99)+`..."`)
}
