package storage

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/block"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

// Matching every selected series against every tombstone would make a query cost their product. So each part has an index of the
// tombstones that reach it, by the label values that their series must have. A series then finds its few candidates by its own labels.
//
// A tombstone is indexed by one of its matchers, its key. If the key lists its values, that is all. A regular expression is first
// resolved to the values that it matches in the part. That can take as long as matching all series of the part once, which a small
// query must not pay for. So such a tombstone is matched against each series until that has cost as much as resolving it.

const (
	// fewTombstones is the number of tombstones up to which matching them all is as quick as using an index.
	fewTombstones = 4
	// maxKeyValues is the number of values above which a key is too unselective to be worth their memory.
	maxKeyValues = 4096
	// maxIndexedValues limits the index of a part to 1 MiB. Further tombstones are matched against each series.
	maxIndexedValues = 1 << 16
)

// deletions are the tombstones that reach a part. They are immutable. The zero value has none.
type deletions struct {
	stones []*tombstone // in the order of their creation
	// Each tombstone is in one of these. A resolved one that has no series in the part is in none.
	indexed    []indexedTombstone // sorted by label
	unresolved []keyedTombstone
	others     []*tombstone // in the order of their creation
	// names has the label names of the keys in indexed.
	names []string
}

// indexedTombstone says that series with a label may be deleted.
type indexedTombstone struct {
	label uint64 // its hash
	stone *tombstone
}

// keyedTombstone is a tombstone with one of its matchers.
type keyedTombstone struct {
	stone *tombstone
	key   *labels.Matcher
}

func hashLabel(name, value []byte) uint64 { return xxhash.Sum64(name) + 31*xxhash.Sum64(value) }

// deletionsOf returns those of all tombstones that reach the part.
func (p *part) deletionsOf(all []*tombstone) *deletions {
	stones := reaching(all, p.Meta())
	known := p.deletions.Load()
	if known != nil && slices.Equal(known.stones, stones) {
		return known
	}

	d := cmp.Or(known, &deletions{}).changedTo(stones)
	p.deletions.Store(d)
	return d
}

// changedTo returns the deletions for other tombstones. What is known about the present ones is kept.
func (d *deletions) changedTo(stones []*tombstone) *deletions {
	next := &deletions{stones: stones}
	if len(stones) <= fewTombstones {
		next.others = stones
		return next
	}

	isWanted, isKnown := setOf(stones), setOf(d.stones)
	if len(d.stones) <= fewTombstones {
		isKnown = nil // None of them has been indexed.
	}
	isOther := setOf(d.others)
	next.names = slices.Clone(d.names)
	next.indexed = slices.DeleteFunc(slices.Clone(d.indexed), func(t indexedTombstone) bool { return !isWanted[t.stone] })
	next.unresolved = slices.DeleteFunc(slices.Clone(d.unresolved), func(t keyedTombstone) bool { return !isWanted[t.stone] })

	uses := countMatchers(stones)
	for _, stone := range stones {
		if isKnown[stone] {
			if isOther[stone] {
				next.others = append(next.others, stone)
			}
			continue
		}

		key := chooseKey(stone.matchers, uses)
		switch {
		case key == nil:
			next.others = append(next.others, stone)
		case series.ValuesOf(key) == nil:
			next.unresolved = append(next.unresolved, keyedTombstone{stone, key})
		default:
			next.add(keyedTombstone{stone, key}, series.ValuesOf(key))
		}
	}
	next.sort()
	return next
}

func setOf(stones []*tombstone) map[*tombstone]bool {
	set := make(map[*tombstone]bool, len(stones))
	for _, stone := range stones {
		set[stone] = true
	}
	return set
}

// countMatchers returns how many tombstones have each matcher.
func countMatchers(stones []*tombstone) map[series.KeptMatcher]int {
	uses := map[series.KeptMatcher]int{}
	for _, stone := range stones {
		for _, m := range stone.Matchers {
			uses[m]++
		}
	}
	return uses
}

// chooseKey returns the matcher that tells a tombstone best from the others, or nil if none of them requires a label.
func chooseKey(ms []*labels.Matcher, uses map[series.KeptMatcher]int) *labels.Matcher {
	requiring := slices.DeleteFunc(slices.Clone(ms), func(m *labels.Matcher) bool { return m.Matches("") })
	if len(requiring) == 0 {
		return nil
	}

	// Among equally rare matchers, one with a single value needs no resolving, and a metric usually has the most series.
	cost := func(m *labels.Matcher) int {
		cost := 4 * uses[series.KeptMatcher{Type: m.Type, Name: m.Name, Value: m.Value}]
		if m.Type != labels.MatchEqual {
			cost += 2
		}
		if m.Name == model.MetricNameLabel {
			cost++
		}
		return cost
	}
	return slices.MinFunc(requiring, func(a, b *labels.Matcher) int { return cmp.Compare(cost(a), cost(b)) })
}

// add indexes a tombstone by the values of its key. The deletions must not be shared yet, and need sorting afterwards.
func (d *deletions) add(t keyedTombstone, values []string) {
	if len(values) > maxKeyValues || len(d.indexed)+len(values) > maxIndexedValues {
		d.others = append(d.others, t.stone)
		return
	}

	if !slices.Contains(d.names, t.key.Name) {
		d.names = append(d.names, t.key.Name)
	}
	for _, value := range values {
		d.indexed = append(d.indexed, indexedTombstone{label: hashLabel([]byte(t.key.Name), []byte(value)), stone: t.stone})
	}
}

func (d *deletions) sort() {
	slices.SortFunc(d.indexed, func(a, b indexedTombstone) int { return cmp.Compare(a.label, b.label) })
	slices.SortFunc(d.others, bySeq)
}

func bySeq(a, b *tombstone) int { return cmp.Compare(a.Seq, b.Seq) }

// resolveDeletions prepares a part's deletions for hiding the samples of so many series. It resolves as many regular expressions as
// that, together with earlier calls, pays for. The part must not be dropped meanwhile.
func (db *DB) resolveDeletions(p *part, d *deletions, count int, take func(bytes int64) error) (*deletions, error) {
	if len(d.unresolved) == 0 {
		return d, nil
	}

	// A value is matched about twice as fast as a series, and the part has at most as many values as series.
	price := p.Meta().Series/2 + 1
	credit := p.matchedSeries.Add(int64(count) * int64(len(d.unresolved)))
	due := int(min(credit/price, int64(len(d.unresolved))))
	if due <= 0 {
		return d, nil
	}
	p.matchedSeries.Store(0)

	next := &deletions{
		stones: d.stones, unresolved: d.unresolved[due:],
		indexed: slices.Clone(d.indexed), others: slices.Clone(d.others), names: slices.Clone(d.names),
	}
	for _, t := range d.unresolved[:due] {
		values, err := db.matchingValues(p, t.key, take)
		switch {
		case errors.Is(err, errUnselective), errors.Is(err, block.ErrCorrupt): // The caller does not need these postings.
			next.others = append(next.others, t.stone)
		case err != nil:
			return nil, fmt.Errorf("resolve a deletion: %w", err)
		default:
			next.add(t, values)
		}
	}
	next.sort()

	p.deletions.CompareAndSwap(d, next)
	return next, nil
}

// errUnselective ends the search for the values of a key that has too many.
var errUnselective = errors.New("the matcher is not selective")

// matchingValues returns the values that a key matches in a part. take only checks for cancellation, and may be nil.
func (db *DB) matchingValues(p *part, key *labels.Matcher, take func(bytes int64) error) ([]string, error) {
	const typicalValueBytes = 128
	left := int64(maxKeyValues * typicalValueBytes)

	sel := everything(p.Meta())
	sel.Matchers = []*labels.Matcher{key}
	sel.Take = func(bytes int64) error {
		left -= bytes
		switch {
		case left < 0:
			return errUnselective
		case take != nil:
			return take(0)
		}
		return nil
	}
	return p.LabelValues(db.store, key.Name, sel)
}

// appendSelecting appends the tombstones that are meant for a series. Those with corrections keep their order.
func (d *deletions) appendSelecting(dst []*tombstone, s chunk.Series) []*tombstone {
	appendIfSelecting := func(stone *tombstone) {
		if stone.selects(s) {
			dst = append(dst, stone)
		}
	}

	for _, stone := range d.others {
		appendIfSelecting(stone)
	}
	for _, t := range d.unresolved {
		appendIfSelecting(t.stone)
	}
	for _, name := range d.names {
		label := hashLabel([]byte(name), s.Labels.Get(name))
		i, _ := slices.BinarySearchFunc(d.indexed, label, func(t indexedTombstone, label uint64) int { return cmp.Compare(t.label, label) })
		for ; i < len(d.indexed) && d.indexed[i].label == label; i++ {
			appendIfSelecting(d.indexed[i].stone)
		}
	}
	return dst
}

// selects reports whether a tombstone is meant for a series.
func (d *deletions) selects(s chunk.Series) bool { return len(d.appendSelecting(nil, s)) > 0 }

// hide removes deleted samples from series of the part, and applies corrections.
func (d *deletions) hide(run []chunk.Series) ([]chunk.Series, error) {
	if len(d.stones) == 0 {
		return run, nil
	}

	var selecting []*tombstone
	kept := run[:0]
	for _, s := range run {
		selecting = d.appendSelecting(selecting[:0], s)
		if len(selecting) > 0 {
			chunks, err := applyTombstones(s, selecting)
			if err != nil {
				return nil, err
			}
			s.Chunks = chunks
		}
		if len(s.Chunks) > 0 {
			kept = append(kept, s)
		}
	}
	return kept, nil
}

// applyTombstones returns the chunks of a series after the tombstones that are meant for it. Corrections apply first, in their order.
func applyTombstones(s chunk.Series, stones []*tombstone) ([]chunk.Chunk, error) {
	var gone []chunk.Interval
	var narrowed []*tombstone
	for _, t := range stones {
		switch {
		case t.corrections != nil:
			corrected, err := t.corrections.Apply(s)
			if err != nil {
				return nil, fmt.Errorf("correct samples of %s: %w: %w", s.Labels, errUnreadable, err)
			}
			s.Chunks = corrected
		case t.Chunk != nil:
			narrowed = append(narrowed, t)
		default:
			gone = append(gone, chunk.Interval{MinT: t.Mint, MaxT: t.Maxt})
		}
	}
	if len(gone)+len(narrowed) == 0 {
		return s.Chunks, nil
	}

	slices.SortFunc(narrowed, bySeq)
	chunks, err := chunk.Without(s.Chunks, gone)
	for i := 0; i < len(narrowed) && err == nil; i++ {
		chunks, err = narrowed[i].hideInChunk(chunks)
	}
	if err != nil {
		return nil, fmt.Errorf("hide deleted samples of %s: %w: %w", s.Labels, errUnreadable, err)
	}
	return chunks, nil
}
