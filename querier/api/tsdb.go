package api

import (
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/cardinality"
	"github.com/barograph-db/barograph/storage/scope"
)

// TSDBStats are numbers of the head, and rankings in descending order.
type TSDBStats struct {
	HeadStats                   HeadStats `json:"headStats"`
	SeriesCountByMetricName     []Ranked  `json:"seriesCountByMetricName"`
	LabelValueCountByLabelName  []Ranked  `json:"labelValueCountByLabelName"`
	MemoryInBytesByLabelName    []Ranked  `json:"memoryInBytesByLabelName"`
	SeriesCountByLabelValuePair []Ranked  `json:"seriesCountByLabelValuePair"`
}

// HeadStats are the head's numbers; times are in milliseconds.
type HeadStats struct {
	NumSeries     uint64 `json:"numSeries"`
	NumLabelPairs int    `json:"numLabelPairs"`
	ChunkCount    int64  `json:"chunkCount"`
	MinTime       int64  `json:"minTime"`
	MaxTime       int64  `json:"maxTime"`
}

// Ranked is one line of a ranking.
type Ranked struct {
	Name  string `json:"name"`
	Value uint64 `json:"value"`
}

// RankedStats converts counts of several nodes. Each ranking has the limit largest items.
func RankedStats(c *cardinality.Counts, limit int) TSDBStats {
	ranked := func(list []cardinality.Ranked) []Ranked {
		out := make([]Ranked, len(list))
		for i, r := range list {
			out[i] = Ranked{Name: r.Name, Value: r.Value}
		}
		return out
	}
	return TSDBStats{
		HeadStats: HeadStats{
			NumSeries: c.Series, NumLabelPairs: int(c.Pairs.Count()), ChunkCount: int64(c.Chunks), MinTime: c.MinTime, MaxTime: c.MaxTime,
		},
		SeriesCountByMetricName:     ranked(cardinality.Top(c.Metrics, limit)),
		LabelValueCountByLabelName:  ranked(c.ByValues(limit)),
		MemoryInBytesByLabelName:    ranked(c.ByBytes(limit)),
		SeriesCountByLabelValuePair: ranked(cardinality.Top(c.Labels, limit)),
	}
}

// Block describes a part on disk as Prometheus describes a block.
type Block struct {
	// ULID is an ID in the form of a ULID: clients expect 26 characters of Crockford's base 32.
	ULID string `json:"ulid"`
	// MinTime and MaxTime are in milliseconds. MaxTime is exclusive, as in Prometheus.
	MinTime    int64           `json:"minTime"`
	MaxTime    int64           `json:"maxTime"`
	Stats      BlockStats      `json:"stats"`
	Compaction BlockCompaction `json:"compaction"`
	Version    int             `json:"version"`
}

// BlockStats are the numbers of a part.
type BlockStats struct {
	NumSamples    uint64 `json:"numSamples,omitempty"`
	NumSeries     uint64 `json:"numSeries,omitempty"`
	NumChunks     uint64 `json:"numChunks,omitempty"`
	NumTombstones uint64 `json:"numTombstones,omitempty"`
}

// BlockCompaction says how often the part was rewritten.
type BlockCompaction struct {
	Level   int      `json:"level"`
	Sources []string `json:"sources,omitempty"`
}

// WALReplay is the progress of replaying the log, in segments.
type WALReplay struct {
	Min     int `json:"min"`
	Max     int `json:"max"`
	Current int `json:"current"`
	// Percent and RemainingSeconds are additions to Prometheus' response. They are set during a replay, from its first second on.
	Percent          int `json:"percent,omitempty"`
	RemainingSeconds int `json:"remainingSeconds,omitempty"`
}

const (
	defaultRanked = 10
	maxRanked     = 50_000
)

func (a *API) statusTSDB(r request) (response, error) {
	limit := defaultRanked
	if s := r.value("limit"); s != "" {
		n, err := strconv.Atoi(s)
		if err != nil || n < 1 {
			return response{}, failf(badData, "limit must be a positive number")
		}
		if n > maxRanked {
			return response{}, failf(badData, "limit must not exceed %d", maxRanked)
		}
		limit = n
	}
	if a.opts.Store.Stats == nil {
		return response{}, fail(notFound, errNoStorage)
	}
	some, err := a.counted(r, limit)
	if err != nil {
		return response{}, err
	}
	var stats TSDBStats
	if some == nil {
		stats, err = a.opts.Store.Stats(r.Context(), limit)
	} else if counts, countErr := a.opts.Engine.Cardinality(r.Context(), *some); countErr != nil {
		err = countErr
	} else {
		stats = RankedStats(counts, limit)
		// Without a day, the times are those of the whole head.
		if counts.Series == 0 || some.Maxt == 0 && scope.Of(r.Context()) != nil {
			stats.HeadStats.MinTime, stats.HeadStats.MaxTime = 0, 0
		}
	}
	if err != nil {
		return response{}, err
	}
	const copies = 4 // the names, and the response while it grows
	nameBytes := 0
	for _, ranking := range []*[]Ranked{
		&stats.SeriesCountByMetricName, &stats.LabelValueCountByLabelName,
		&stats.MemoryInBytesByLabelName, &stats.SeriesCountByLabelValuePair,
	} {
		if *ranking == nil {
			*ranking = []Ranked{}
		}
		for _, one := range *ranking {
			nameBytes += len(one.Name)
		}
	}
	if err := querier.AccountOf(r.Context()).Take(copies*int64(nameBytes), "the rankings"); err != nil {
		return response{}, err
	}
	return response{data: stats}, nil
}

// counted returns which series to count, or nil for all in memory.
func (a *API) counted(r request, limit int) (*querier.Counted, error) {
	c := querier.Counted{Ranking: limit}
	sets, err := a.selectors(r)
	switch {
	case err != nil:
		return nil, badParam("match[]", err)
	case len(sets) > 1:
		return nil, failf(badData, "%d match[] parameters, at most 1 is accepted", len(sets))
	case len(sets) == 1:
		c.Matchers = sets[0]
	}
	if day := r.value("day"); day != "" {
		begin, err := time.Parse(time.DateOnly, day)
		if err != nil {
			return nil, badParam("day", fmt.Errorf("%q is not a UTC day such as 2026-11-22", day))
		}
		c.Mint, c.Maxt = begin.UnixMilli(), begin.AddDate(0, 0, 1).UnixMilli()-1
	}
	if c.Matchers == nil && c.Maxt == 0 && scope.Of(r.Context()) == nil {
		return nil, nil
	}
	return &c, nil
}

func (a *API) statusBlocks(r request) (response, error) {
	blocks := []Block{}
	if a.opts.Store.Blocks != nil {
		found, err := a.opts.Store.Blocks(r.Context())
		if err != nil {
			return response{}, failf(internal, "error getting block metadata: %w", err)
		}
		blocks = append(blocks, found...)
	}
	return response{data: map[string][]Block{"blocks": blocks}}, nil
}

func (a *API) statusWALReplay(request) (response, error) {
	var progress WALReplay
	if a.opts.Store.WALReplay != nil {
		var err error
		if progress, err = a.opts.Store.WALReplay(); err != nil {
			return response{}, fail(internal, err)
		}
	}
	return response{data: progress}, nil
}

// errNoStorage is returned by a node without storage.
var errNoStorage = errors.New("this node has no storage to report on")
