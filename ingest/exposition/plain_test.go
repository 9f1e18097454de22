package exposition

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/series"
)

// forwardingNode is an Appender whose Writer forwards all series. It counts the runs whose labels take the general path.
type forwardingNode struct {
	ingest.PlainLabeler
	general   int
	forwarded []string
}

func (n *forwardingNode) Append(ctx context.Context, b *ingest.Batch) (ingest.Result, error) {
	w, err := ingest.NewWriter(nil, ingest.Options{Forwarder: n})
	if err != nil {
		return ingest.Result{}, err
	}
	n.PlainLabeler, b.Source = b.Source.(ingest.PlainLabeler), n
	return w.Append(ctx, b)
}

func (n *forwardingNode) AppendPairs(dst []series.Pair, run int) ([]series.Pair, error) {
	n.general++
	return n.PlainLabeler.AppendPairs(dst, run)
}

func (*forwardingNode) Route() func(series.Fingerprint) bool {
	return func(series.Fingerprint) bool { return true }
}

func (n *forwardingNode) Forward(_ context.Context, r *ingest.Remote) (ingest.Result, error) {
	for _, run := range r.Runs {
		n.forwarded = append(n.forwarded, string(run.Labels))
	}
	return ingest.Result{}, nil
}

func TestLabelsAreForwardedWithoutParsing(t *testing.T) {
	var b Batch
	var want []string
	hasher, long := ingest.NewHasher(), strings.Repeat("x", 200)
	for _, label := range [][2]string{{"pod", "first"}, {"pod", "second"}, {"id", long}, {long, "long name"}} {
		set := series.FromStrings("__name__", "m", label[0], label[1])
		b.Add(SeriesOf(hasher, set), 1000, 1)
		want = append(want, string(set))
	}

	shared, sharedSets := podText(0, 3)
	samples, err := newSharingReader().Read(shared, openMetricsType)
	require.NoError(t, err)
	b.AddAll(samples, 1000)
	for _, set := range sharedSets {
		want = append(want, string(set))
	}

	var node forwardingNode
	_, err = b.Append(t.Context(), &node)
	require.NoError(t, err)
	require.Equal(t, want, node.forwarded)
	require.Equal(t, 2, node.general, "the first series, for which the Writer has no memory yet, and the long name")
}
