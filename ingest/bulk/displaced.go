package bulk

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/fields"
	"github.com/barograph-db/barograph/storage/series"
)

// displaced has the number of samples of each series that are left out because they overlap a downsampled window.
type displaced map[series.Fingerprint]int64

func (d displaced) add(fp series.Fingerprint, samples int64) { d[fp] += samples }

// mergeReplica adds what another replica has left out of the same series. One that lacks a window gets it by repair, so the highest
// number counts.
func (d displaced) mergeReplica(other displaced) {
	for fp, samples := range other {
		d[fp] = max(d[fp], samples)
	}
}

// addTo counts the displaced samples of some series in their result.
func (d displaced) addTo(r *Result, all []chunk.Series) {
	for _, s := range all {
		if samples := min(d[s.Fingerprint], chunk.CountSamples(s.Chunks)); samples > 0 {
			r.Displaced += samples
			if r.FirstDisplaced == "" {
				span := spanOf([]chunk.Series{s})
				r.FirstDisplaced = describeSeries(s.Labels) + " between " + formatTime(span.Mint) + " and " + formatTime(span.Maxt)
			}
		}
	}
}

func (d displaced) encode() []byte {
	b := binary.AppendUvarint([]byte{messageVersion}, uint64(len(d)))
	for _, fp := range slices.Sorted(maps.Keys(d)) {
		b = binary.AppendUvarint(binary.LittleEndian.AppendUint64(b, uint64(fp)), uint64(d[fp]))
	}
	return b
}

// addEncoded adds the counts of a message.
func (d displaced) addEncoded(b []byte) error {
	const minEntryBytes, maxSamples = 9, 1 << 40
	r := fields.Of(b, errMessage)
	r.Version(messageVersion)
	for range r.Count(minEntryBytes) {
		d.add(series.Fingerprint(r.Uint64()), int64(r.UpTo(maxSamples)))
	}
	return r.End()
}
