package eval

import (
	"github.com/barograph-db/barograph/querier/partial"
)

// By returns an expression that aggregates by labels, with other labels in place of its own.
func (x *Expr) By(labels []string) *Expr {
	y, at := *x, *x.at
	at.Grouping = labels
	y.grouping, y.at, y.root = labels, &at, &at
	return &y
}

// Together merges one or more parts into one part, for a node that answers in place of several. The series of each part
// must come after those of the one before. It returns ErrFallback if they can't be merged. The parts may not be used
// afterwards.
func Together(parts ...*Part) (*Part, error) {
	return TogetherLimited(func(int64) error { return nil }, parts...)
}

// TogetherLimited is Together with a limit on memory: see partial.MergeLimited.
func TogetherLimited(take func(bytes int64) error, parts ...*Part) (*Part, error) {
	if len(parts) == 1 {
		return parts[0], nil
	}
	all, ok := sumStatistics(parts)
	if !ok {
		return nil, ErrFallback
	}
	set, err := mergeSets(take, parts)
	if err != nil {
		return nil, err
	}
	all.Set = set
	return &all, nil
}

// sumStatistics returns a part that has everything of the given parts except their sets. It returns false if they have
// statistics for different numbers of steps.
func sumStatistics(parts []*Part) (all Part, ok bool) {
	if steps := len(parts[0].Steps.Samples); steps > 0 {
		all.Steps = newStatistics(steps)
	}
	for _, p := range parts {
		if len(p.Steps.Samples) != len(all.Steps.Samples) {
			return Part{}, false
		}
		all.Steps.add(p.Steps)
		all.Annotations.Merge(p.Annotations)
		all.Read += p.Read
		all.Samples += p.Samples
		all.NewSamples += p.NewSamples
		all.Points += p.Points
		all.Bytes += p.Bytes
		all.Overlap += p.Overlap
		all.Differ = all.Differ || p.Differ
		if all.Dropped == nil {
			all.Dropped = p.Dropped
		}
	}
	return all, true
}

// mergeSets merges the sets of the parts. It returns ErrFallback if they don't determine the result.
func mergeSets(take func(bytes int64) error, parts []*Part) (*partial.Set, error) {
	if mayBeTwins(parts) {
		return nil, ErrFallback
	}
	sets := make([]*partial.Set, len(parts))
	for i, p := range parts {
		sets[i] = p.Set
	}
	merged, ok, err := partial.MergeLimited(take, sets...)
	if err == nil && !ok {
		return nil, ErrFallback
	}
	return merged, err
}
