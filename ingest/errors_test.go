package ingest_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
)

// refusals has the reason for each status. Some senders retry 429 and 5xx forever and send nothing else meanwhile (vmagent,
// Grafana Alloy). So 429 is only for limits that end within a minute, 503 for faults of the node or the cluster, which must
// not lose data, and everything else is 4xx, since a retry would be rejected again.
var refusals = map[ingest.Reason]struct {
	status int
	why    string
}{
	ingest.BodyIncomplete:   {503, "the connection broke"},
	ingest.InFlightFull:     {503, "other requests are done within seconds; one that has no room by itself is DecodedTooLarge"},
	ingest.StoreUnavailable: {503, "a disk or a quorum is missing; the samples are good"},
	ingest.NotElected:       {503, "a quorum of voters is missing; the samples are good"},

	ingest.ClockInDoubt: {503, "the clock of a node is wrong; the samples may be good"},

	ingest.TooManyNewSeries: {429, "room for more comes each second; after a minute it is TooManyNewSeriesForLong"},

	ingest.TooManyNewSeriesForLong: {400, "more series come than there is room for, all the time"},
	ingest.TooManySeries:           {400, "room comes when series end, hours later, or never"},
	ingest.LabelMemoryFull:         {400, "room comes when series with long labels end, hours later, or never"},
	ingest.TooManyPairs:            {400, "room comes when a pair was not heard for a day"},
	ingest.TooManyExemplars:        {400, "the request has as many each time"},

	ingest.BodyTooLarge:       {413, "the request"},
	ingest.DecodedTooLarge:    {413, "the request"},
	ingest.BadContentType:     {415, "the request"},
	ingest.BadContentEncoding: {415, "the request"},
	ingest.BadCompression:     {400, "the request"},
	ingest.BadMessage:         {400, "the request"},
	ingest.BadParameter:       {400, "the request"},
	ingest.BadLine:            {400, "the line"},
	ingest.LineTooLong:        {400, "the line"},
	ingest.TooNew:             {400, "the sample; while the node may be wrong about the time it is ClockInDoubt"},
	ingest.TooOld:             {400, "the sample gets older"},
	ingest.NoMetricName:       {400, "the series"},
	ingest.EmptyLabelName:     {400, "the series"},
	ingest.DuplicateLabel:     {400, "the series"},
	ingest.InvalidUTF8:        {400, "the series"},
	ingest.TooManyLabels:      {400, "the series"},
	ingest.LabelNameTooLong:   {400, "the series"},
	ingest.LabelValueTooLong:  {400, "the series"},
	ingest.BadSymbol:          {400, "the series"},
	ingest.EmptySeries:        {400, "the series"},
	ingest.BadHistogram:       {400, "the histogram"},
	ingest.HistogramTooLarge:  {400, "the histogram"},
	ingest.BadExemplar:        {400, "the exemplar"},
	ingest.ExemplarTooLong:    {400, "the exemplar"},
	ingest.BadMetric:          {400, "the metric"},
	ingest.BadPushPath:        {400, "the request"},
	ingest.BadPush:            {400, "the request"},
	ingest.TooManyPushGroups:  {400, "room comes when groups are deleted, or end"},
	ingest.PushGroupTooLarge:  {400, "the push has as many series each time"},

	ingest.OutOfScope:         {400, "the series"},
	ingest.TooManyUserSeries:  {400, "room comes when the user's series end, hours later, or never"},
	ingest.TooManyUserSamples: {429, "room comes each second, also for the largest request"},
	ingest.OwnCluster:         {400, "the sender stays the same cluster"},
	ingest.Expired:            {400, "the samples only get older"},
	ingest.Overloaded:         {503, "the backlog of senders ends; the samples are good"},
	ingest.BadChunk:           {400, "the chunk stays corrupt"},
	ingest.MemoryPressure:     {429, "the node frees the memory, or the error becomes permanent"},

	ingest.TooManyMetadata: {200, "metadata is no sample, and comes again"},
	ingest.MetadataTooLong: {200, "metadata is no sample"},
}

func TestReasonsAreWholeAndExplained(t *testing.T) {
	docs, err := os.ReadFile("../docs/reference/errors.md")
	require.NoError(t, err)
	ids := map[string]bool{}
	for r := range ingest.Reasons {
		require.NotEmpty(t, r.Name())
		require.NotEmpty(t, r.Message())
		require.False(t, ids[r.ID()])
		ids[r.ID()] = true
		require.Contains(t, refusals, r)
		require.Equal(t, refusals[r].status, r.Status(), r)
		status := fmt.Sprintf("Status %d.", r.Status())
		if r.Class() == ingest.Dropped {
			status = "Status none: the request succeeds."
		}
		require.Contains(t, string(docs), fmt.Sprintf("\n## %s\n\n%s. %s\n", r.ID(), upper(r.Message()), status))
		// A partly rejected request has the same status as a completely rejected one.
		part := ingest.Rejections{{Reason: r}}.Status()
		switch r.Class() {
		case ingest.Dropped:
			require.Equal(t, 200, r.Status())
			require.Zero(t, part)
		case ingest.Permanent:
			require.Contains(t, []int{400, 413, 415}, r.Status())
			require.Equal(t, 400, part)
		case ingest.Limited:
			require.Equal(t, 429, r.Status())
			require.Equal(t, 429, part)
		case ingest.Passing:
			require.Equal(t, 503, r.Status())
			require.Equal(t, 503, part)
		}
	}
	require.Len(t, refusals, len(ids))
	require.Equal(t, len(ids), strings.Count(string(docs), "\n## err-"))
}

func upper(s string) string { return strings.ToUpper(s[:1]) + s[1:] }

func TestRejections(t *testing.T) {
	var rs ingest.Rejections
	require.Zero(t, rs.Status())
	asked := 0
	detail := func() string { asked++; return strings.Repeat("é", 1000) }
	for range 100 {
		rs.Add(ingest.TooManyMetadata, ingest.Counts{Metadata: 1}, detail)
	}
	require.Equal(t, 1, asked)
	require.Zero(t, rs.Status())
	rs.Add(ingest.TooOld, ingest.Counts{Samples: 2, Histograms: 1}, detail)
	require.Equal(t, 400, rs.Status())
	rs.Add(ingest.TooManyNewSeries, ingest.Counts{}, detail)
	require.Equal(t, 429, rs.Status())
	var sum ingest.Rejections
	sum.Merge(rs)
	sum.Merge(rs)
	require.Len(t, sum, 3)
	require.Equal(t, 200, sum[0].Counts.Metadata)
	require.Equal(t, 4, sum[1].Counts.Samples)
	require.Equal(t, 2, sum[2].Series)
	require.Equal(t, 100, rs[0].Counts.Metadata)
	require.Contains(t, rs.String(), "refused 2 samples, 1 histograms; first: éé")
	require.Less(t, len(rs.String()), 1500)
}

func TestErrors(t *testing.T) {
	cause := errors.New("cause")
	e := &ingest.Error{Reason: ingest.BadMessage, Detail: "detail", Err: cause}
	require.Equal(t, "err-barograph-bad-message: the request can't be decoded: detail: cause", e.Error())
	require.Same(t, e, ingest.AsError(fmt.Errorf("wrapped: %w", e)))
	require.Equal(t, ingest.StoreUnavailable, ingest.AsError(cause).Reason)
	require.ErrorIs(t, ingest.AsError(cause), cause)
}

func TestOptionsAreValidated(t *testing.T) {
	for _, o := range []ingest.Options{{MaxFuture: -1}, {CacheEntries: -1}, {CacheIdle: -1}} {
		_, err := ingest.NewWriter(newFakeStore(), o)
		require.Error(t, err)
	}
}
