package node

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ruler/rules"
)

func TestRuleResultsLieOnTheirGrid(t *testing.T) {
	g := &rules.Group{Namespace: "team", Name: "g", Interval: 7 * time.Second, QueryOffset: time.Minute}
	grid := ruleResults(g, 0).Grid
	result := g.Next(time.Now().UnixMilli()) - g.QueryOffset.Milliseconds()
	require.Zero(t, (result-grid.Phase)%grid.Interval)
}
