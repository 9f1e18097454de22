package querier

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/querier/leaf"
)

func TestRulesHaveTheirOwnGates(t *testing.T) {
	const ruleSlots = 8
	onTightNode(t, Options{RuleConcurrency: ruleSlots}, func(t *testing.T, n *tightNode) {
		for g, clientSlots := range map[*gates]int{n.gate: 4, n.lookups: 4, n.served: 3 + 4, n.merges: 3 + 4} {
			taken := map[int]bool{}
			fill := func(ctx context.Context) (admitted int) {
				ctx, cancel := context.WithTimeout(ctx, time.Second)
				defer cancel()
				for ; ; admitted++ {
					slot, leave, err := g.enter(ctx, func() {})
					if err != nil {
						return admitted
					}
					t.Cleanup(leave)
					require.False(t, taken[slot])
					require.Less(t, slot, g.slots())
					taken[slot] = true
				}
			}
			require.Equal(t, clientSlots, fill(t.Context()))
			require.Equal(t, ruleSlots, fill(leaf.ForRule(t.Context())))
			require.Equal(t, ruleSlots, fill(leaf.ForCheapRule(t.Context())))
		}
	})
}

func TestMemoryIsKeptForCheapRules(t *testing.T) {
	onTightNode(t, Options{RuleConcurrency: 8, MaxQueryBytes: 50 * megabyte}, func(t *testing.T, n *tightNode) {
		takeAll := func(ctx context.Context) (megabytes int) {
			for ; ; megabytes++ {
				_, account := n.Account(ctx)
				t.Cleanup(account.Close)
				if account.Take(megabyte, "a result") != nil {
					return megabytes
				}
			}
		}
		require.Equal(t, 100*15/16, takeAll(leaf.ForRule(t.Context()))+takeAll(t.Context()))
		require.NoError(t, <-n.start(leaf.ForCheapRule(t.Context()), 4))
		require.Zero(t, n.restarts())
	})
}
