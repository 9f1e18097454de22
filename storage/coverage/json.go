package coverage

import (
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/bits"

	"github.com/barograph-db/barograph/storage/base/excerpt"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// maxRuns is the most runs of shards in an entry, which is enough for any set of 256 shards. A longer list is left out.
	maxRuns = 128
	// maxWarningRunes limits the warning of an entry.
	maxWarningRunes = 1000
	// maxDecodedEntries leaves room for the causes of later releases.
	maxDecodedEntries = 4 * maxEntries
	maxShards         = 1 << 16
)

type jsonCoverage struct {
	Complete bool          `json:"complete"`
	Missing  []jsonMissing `json:"missing,omitempty"`
}

// jsonMissing leaves out what is unbounded or unknown.
type jsonMissing struct {
	Cause      Cause  `json:"cause"`
	Permanent  bool   `json:"permanent"`
	MinTime    *int64 `json:"minTime,omitempty"`
	MaxTime    *int64 `json:"maxTime,omitempty"`
	Shards     []run  `json:"shards,omitempty"`
	ShardCount int    `json:"shardCount,omitempty"`
	Region     string `json:"region,omitempty"`
	Warning    string `json:"warning,omitempty"`
}

// MarshalJSON implements json.Marshaler.
func (c Coverage) MarshalJSON() ([]byte, error) { return c.JSON(), nil }

// JSON returns the coverage as the HTTP API shows it.
func (c Coverage) JSON() []byte {
	var entries []jsonMissing
	for _, m := range c.Missing {
		entry := m.encode(maxRuns)
		entry.Region = m.Region
		entry.Warning = excerpt.EndsRunes(m.String(), maxWarningRunes/2, maxWarningRunes/2, " ... ")
		entries = append(entries, entry)
	}
	return marshal(entries)
}

func marshal(entries []jsonMissing) []byte {
	data, _ := json.Marshal(jsonCoverage{Complete: len(entries) == 0, Missing: entries}) // Numbers and strings always encode.
	return data
}

// encode returns an entry without its texts, and with its shards if they have at most runLimit runs.
func (m Missing) encode(runLimit int) jsonMissing {
	entry := jsonMissing{Cause: m.Cause, Permanent: m.Cause.Permanent()}
	if m.Mint != math.MinInt64 {
		entry.MinTime = &m.Mint
	}
	if m.Maxt != math.MaxInt64 {
		entry.MaxTime = &m.Maxt
	}
	if m.Shards == nil {
		return entry
	}

	if runs := runsOf(m.Shards); len(runs) <= runLimit {
		entry.Shards, entry.ShardCount = runs, 1<<m.Shards.Bits
	}
	return entry
}

// UnmarshalJSON implements json.Unmarshaler.
func (c *Coverage) UnmarshalJSON(data []byte) error {
	if string(data) == "null" {
		return nil
	}

	var encoded jsonCoverage
	if err := json.Unmarshal(data, &encoded); err != nil {
		return err
	}
	if !encoded.Complete && len(encoded.Missing) == 0 {
		return errors.New("coverage is incomplete, but names nothing that is missing")
	}
	if len(encoded.Missing) > maxDecodedEntries {
		return fmt.Errorf("coverage has %d entries", len(encoded.Missing))
	}

	*c = Coverage{}
	for _, entry := range encoded.Missing {
		m, err := entry.decode()
		if err != nil {
			return err
		}
		c.Missing = append(c.Missing, m)
	}
	return nil
}

func (e jsonMissing) decode() (Missing, error) {
	m := Missing{Cause: e.Cause, Span: series.Always(), Region: e.Region, Warning: e.Warning}
	if e.MinTime != nil {
		m.Mint = *e.MinTime
	}
	if e.MaxTime != nil {
		m.Maxt = *e.MaxTime
	}
	if len(e.Shards) == 0 {
		return m, nil
	}

	if e.ShardCount > maxShards || bits.OnesCount(uint(e.ShardCount)) != 1 {
		return m, fmt.Errorf("coverage has an invalid shard count of %d", e.ShardCount)
	}
	m.Shards = &series.ShardSet{Bits: uint8(bits.TrailingZeros(uint(e.ShardCount)))}
	previous := -1
	for _, r := range e.Shards {
		if r[0] <= previous || r[1] < r[0] || r[1] >= e.ShardCount {
			return m, fmt.Errorf("coverage has an invalid range of shards from %d to %d", r[0], r[1])
		}
		for shard := r[0]; shard <= r[1]; shard++ {
			m.Shards.Add(series.Shard(shard))
		}
		previous = r[1]
	}
	return m, nil
}
