package querier

import (
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
)

func TestWhatBlocksMatch(t *testing.T) {
	e := newTestEngine(t, &fakeStore{}, Options{})
	user := &scope.User{Name: "gateway", Tenant: "a|b", Scope: scope.New(labels.FromStrings("team", "x"), nil)}
	for block, want := range map[Block]bool{
		{Query: "up\n"}:                    true,
		{Query: "u"}:                       false,
		{Query: "up", Dashboard: "shop"}:   false,
		{Query: "up", User: "gateway/b"}:   true,
		{Query: "up", User: "gateway/c"}:   false,
		{Dashboard: "plan", User: "other"}: false,
	} {
		e.SetBlocks([]Block{block})
		require.Equal(t, want, e.checkBlocks(user, &Asker{Dashboard: "plan"}, " up") != nil, "%+v", block)
		require.NoError(t, e.checkBlocks(user, &Asker{Dashboard: "plan", Rule: true}, "up"))
	}
	require.ErrorContains(t, Block{User: "a", Query: " ", Reason: "r"}.Validate(), "dashboard or query")
	require.ErrorContains(t, Block{Query: "up"}.Validate(), "reason")
}

func TestBlocksAsOperatorsCopyThem(t *testing.T) {
	e := newTestEngine(t, &fakeStore{}, Options{})
	long := `up{pod=~"` + strings.Repeat("pod|", shownText) + `"}`
	for sent, copied := range map[string]string{"sum(\r\n  up\r\n)": "sum(\n  up\n)\n", long: shownQuery(long)} {
		block := Block{Query: copied}
		require.Empty(t, block.Warning())
		e.SetBlocks([]Block{block})
		require.Error(t, e.checkBlocks(nil, &Asker{}, sent))
	}
	require.Contains(t, Block{Query: "rate(m[$__rate_interval])"}.Warning(), "not valid PromQL")
	require.Contains(t, Block{Dashboard: "https://grafana/d/plan/capacity"}.Warning(), "not a UID")
}
