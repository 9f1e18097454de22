package backfill

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest/bulk"
	"github.com/barograph-db/barograph/storage/expiry"
)

func TestBackfillNeedsChunks(t *testing.T) {
	week := bulk.Target{TextAsChunks: true, Rules: expiry.Rules{{Days: 7}}}
	require.False(t, needsChunks(bulk.Target{}, &ServerConfig{}, expiry.Day), "the server has no relabeling rules")
	require.False(t, needsChunks(bulk.Target{TextAsChunks: true}, nil, expiry.Day), "the server changes nothing that it receives")
	require.True(t, needsChunks(bulk.Target{}, nil, expiry.Day), "the server may have relabeling rules")
	require.True(t, needsChunks(bulk.Target{TextAsChunks: true, HidesRules: true}, nil, 2*expiry.Day), "a hidden rule may have expired results")
	require.False(t, needsChunks(week, &ServerConfig{}, 6*expiry.Day), "no result has expired")
	require.True(t, needsChunks(week, &ServerConfig{}, 8*expiry.Day), "some results may have expired")
}
