package bulk

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// leftOut counts what is lost of each series, although its samples are accepted.
type leftOut map[series.Fingerprint]chunk.LeftOut

func (l leftOut) add(fp series.Fingerprint, more chunk.LeftOut) {
	n := l[fp]
	l[fp] = chunk.LeftOut{Displaced: n.Displaced + more.Displaced, Conflicts: n.Conflicts + more.Conflicts, Replaced: n.Replaced + more.Replaced}
}

// mergeReplica adds what another replica has left out of the same series. One that lacks a window or a value gets it by repair, so the
// highest numbers count.
func (l leftOut) mergeReplica(other leftOut) {
	for fp, o := range other {
		n := l[fp]
		l[fp] = chunk.LeftOut{Displaced: max(n.Displaced, o.Displaced), Conflicts: max(n.Conflicts, o.Conflicts), Replaced: max(n.Replaced, o.Replaced)}
	}
}

// addTo counts what is left out of some series in their result.
func (l leftOut) addTo(r *Result, all []chunk.Series) {
	for _, s := range all {
		n, found := l[s.Fingerprint]
		if !found {
			continue
		}

		// Replicas may have left out the same samples for different reasons.
		samples, span := chunk.CountSamples(s.Chunks), spanOf([]chunk.Series{s})
		displaced := min(n.Displaced, samples)
		conflicts := min(n.Conflicts, samples-displaced)

		name := describeSeries(s.Labels)
		nameAndTimes := name + " between " + formatTime(span.Mint) + " and " + formatTime(span.Maxt)
		one := Result{Displaced: displaced, Replaced: n.Replaced, Conflicts: Conflicts{Samples: conflicts, First: name, Mint: span.Mint, Maxt: span.Maxt}}
		if one.Displaced > 0 {
			one.FirstDisplaced = nameAndTimes
		}
		if one.Replaced > 0 {
			one.FirstReplaced = nameAndTimes
		}
		r.AddLeftOut(one)
	}
}

// encode returns the message that answers an order of some version.
func (l leftOut) encode(orderVersion byte) []byte {
	b := binary.AppendUvarint([]byte{countsVersion(orderVersion)}, uint64(len(l)))
	for _, fp := range slices.Sorted(maps.Keys(l)) {
		b = binary.AppendUvarint(binary.LittleEndian.AppendUint64(b, uint64(fp)), uint64(l[fp].Displaced))
		if orderVersion >= conflictsVersion {
			b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(l[fp].Conflicts)), uint64(l[fp].Replaced))
		}
	}
	return b
}

// addEncoded adds the counts of a message that answers an order of some version.
func (l leftOut) addEncoded(b []byte, orderVersion byte) error {
	const minEntryBytes, maxSamples = 9, 1 << 40
	r := fields.Of(b, errMessage)
	r.Version(countsVersion(orderVersion))
	for range r.Count(minEntryBytes) {
		fp, n := series.Fingerprint(r.Uint64()), chunk.LeftOut{Displaced: int64(r.UpTo(maxSamples))}
		if orderVersion >= conflictsVersion {
			n.Conflicts, n.Replaced = int64(r.UpTo(maxSamples)), int64(r.UpTo(maxSamples))
		}
		l.add(fp, n)
	}
	return r.End()
}

// countsVersion returns the version of the counts that an order asks for. The first version of an order asked for none.
func countsVersion(orderVersion byte) byte { return orderVersion - 1 }
