package ingest_test

import (
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/relabeling"
	"github.com/barograph-db/barograph/storage/series"
)

func setRules(t *testing.T, w *ingest.Writer, text string) {
	var configs []*relabel.Config
	require.NoError(t, yaml.Unmarshal([]byte(text), &configs))
	for _, c := range configs {
		require.NoError(t, c.Validate(model.UTF8Validation))
	}
	w.SetRelabeling(relabeling.New(configs))
}

const dropNoise = `{source_labels: [__name__], regex: noise, action: drop}`

func TestRelabelingFollowsItsRules(t *testing.T) {
	store, now := newFakeStore(), time.Now().UnixMilli()
	w := newWriter(t, store, ingest.Options{})
	send := func(to ingest.Appender, at int64) ingest.Result {
		return write(t, to, batch(now+at, pairs("__name__", "noise"), pairs("pod", "a", "__name__", "m")))
	}
	send(ingest.Received(w), 0)
	setRules(t, w, `[{regex: pod, action: labeldrop}, `+dropNoise+`]`)
	for at := range int64(2) { // The second time the outcome is cached.
		require.Equal(t, ingest.Result{Written: ingest.Counts{Samples: 1}, Dropped: ingest.Counts{Samples: 1}}, send(ingest.Received(w), 1+at))
	}
	require.EqualValues(t, 2, testutil.ToFloat64(relabeling.Collector(w.Relabeling)))
	send(w, 3) // like a rule's result
	w.SetRelabeling(nil)
	send(ingest.Received(w), 4)
	require.Equal(t, []int64{now, now + 3, now + 4}, timesOf(store, "__name__", "noise"))
	require.Equal(t, []int64{now, now + 3, now + 4}, timesOf(store, "__name__", "m", "pod", "a"))
	require.Equal(t, []int64{now + 1, now + 2}, timesOf(store, "__name__", "m"))
}

func TestRelabelingOrder(t *testing.T) {
	e, store, w := electing(t)
	e.after["elected"] = 0
	setRules(t, w, `[`+dropNoise+`, {source_labels: [team, from], target_label: saw}, {source_labels: [steal], regex: (.+), target_label: team}]`)
	for at := range int64(2) {
		res, err := ingest.Received(w).Append(as(t, "blue"), batch(1+at,
			pairs("__name__", "m", "from", "elected"), pairs("__name__", "noise", "from", "elected"), pairs("__name__", "noise", "from", "standby"),
			pairs("__name__", "m", "steal", "red")))
		require.NoError(t, err)
		require.Equal(t, []int{1, 1, 1}, []int{res.Written.Samples, res.Dropped.Samples, res.Deduplicated.Samples})
		require.Len(t, res.Rejections, 1)
		require.Equal(t, ingest.OutOfScope, res.Rejections[0].Reason)
		require.Contains(t, res.Rejections[0].First, "after receive_relabel_configs")
	}
	require.Equal(t, []string{`{__name__="m", saw="blue;", team="blue"}`}, names(store))
}

func TestLimitsApplyAfterRelabeling(t *testing.T) {
	store, long := newFakeStore(), strings.Repeat("x", 200)
	w := newWriter(t, store, ingest.Options{Guard: guard{lim: ingest.LabelLimits{ValueBytes: 100}, admit: 100}})
	setRules(t, w, `[`+dropNoise+`, {regex: sql, action: labeldrop}, {source_labels: [twice], regex: (.+), target_label: twice, replacement: $1$1},
		{source_labels: [anonymous], regex: .+, target_label: __name__, replacement: ""}]`)
	res := write(t, ingest.Received(w), batch(time.Now().UnixMilli(),
		pairs("__name__", "m", "sql", long), pairs("__name__", "noise", "a", long), pairs("__name__", "m", "a", long),
		pairs("__name__", "m", "twice", long[:60]), pairs("__name__", "m", "anonymous", "1"), pairs("__name__", "m", "a", "1", "a", "2")))
	rejected := map[ingest.Reason]int{}
	for _, r := range res.Rejections {
		rejected[r.Reason] = r.Counts.Samples
	}
	require.Equal(t, map[ingest.Reason]int{ingest.LabelValueTooLong: 2, ingest.NoMetricName: 1, ingest.DuplicateLabel: 1}, rejected)
	require.Equal(t, []string{`{__name__="m"}`}, names(store))
}

func TestSeriesAreRelabeledOnceBeforeTheyAreForwarded(t *testing.T) {
	f := &forwardAll{}
	w := newWriter(t, newFakeStore(), ingest.Options{Forwarder: f})
	setRules(t, w, `[`+dropNoise+`, {source_labels: [__name__], target_label: __name__, replacement: new_$1}]`)
	res := write(t, ingest.Received(w), batch(time.Now().UnixMilli(), pairs("__name__", "noise"), pairs("__name__", "m")))
	require.Equal(t, 1, res.Dropped.Samples)
	require.Equal(t, []series.Labels{series.FromStrings("__name__", "new_m")}, f.got)
}
