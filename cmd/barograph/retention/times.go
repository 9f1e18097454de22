package retention

import (
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/config"
)

// times are how long raw samples and each tier are kept.
type times = config.RetentionTimes

var unlimited = times{Raw: config.UnlimitedRetention}

// oldest has the earliest timestamp of each resolution, as in storage.Extent.
type oldest = map[time.Duration]int64

// normalized returns t without the tiers that a finer resolution outlasts.
func normalized(t times) times {
	last := t.Raw
	for i, tier := range t.Tiers {
		if tier.Retention != 0 && tier.Retention <= last {
			t.Tiers[i] = config.Tier{}
		}
		last = max(last, tier.Retention)
	}
	return t
}

// longer returns the longer time of each resolution.
func longer(a, b times) times {
	t := times{Raw: max(a.Raw, b.Raw)}
	for i := range t.Tiers {
		keep := max(a.Tiers[i].Retention, b.Tiers[i].Retention)
		// A tier that is given as 0 deletes its windows, which takes both.
		t.Tiers[i] = config.Tier{Retention: keep, Given: keep > 0 || a.Tiers[i].Given && b.Tiers[i].Given}
	}
	return normalized(t)
}

// completed returns the written times, with those that they leave out taken from the baseline.
func completed(written, baseline times) times {
	if written.Raw == 0 {
		written.Raw = baseline.Raw
	}
	for i, tier := range baseline.Tiers {
		if !written.Tiers[i].Given && tier.Retention > 0 {
			written.Tiers[i] = tier
		}
	}
	return normalized(written)
}

// Shortens reports whether a node that keeps samples for some times would keep any for less time with these settings.
func Shortens(inForce config.RetentionTimes, s *config.RetentionSettings) bool {
	wanted := completed(written(s), inForce)
	return longer(inForce, wanted) != wanted
}

// Longest returns how long a node that keeps samples for some times would keep them in any form with these settings.
func Longest(inForce config.RetentionTimes, s *config.RetentionSettings) time.Duration {
	wanted := completed(written(s), inForce)
	return config.Retention{Time: wanted.Raw, Tiers: wanted.Tiers}.Longest()
}

// written returns the times that the settings give. Those that are left out are zero.
func written(s *config.RetentionSettings) times {
	return times{Raw: s.Time.Winner.Value, Tiers: s.Tiers.Winner.Value}
}

// horizon returns the age up to which samples keep at least the resolution of a width.
func horizon(t times, width time.Duration) time.Duration {
	age := time.Duration(t.Raw)
	for _, tier := range t.Tiers.Options() {
		if tier.Width <= width {
			age = max(age, tier.Retention)
		}
	}
	return age
}

// lifetime is horizon for data that is stored in windows of some width already, or raw if that is 0.
func lifetime(t times, stored, width time.Duration) time.Duration {
	for _, tier := range t.Tiers.Options() {
		if tier.Width == stored && tier.Retention == 0 {
			return 0
		}
	}
	if stored > 0 && t.Longest() == time.Duration(t.Raw) { // Without any tier, the windows that exist stay.
		return time.Duration(config.UnlimitedRetention)
	}
	return horizon(t, width)
}

// Loss is a range of time in which data is deleted or downsampled. The zero Loss is none.
type Loss struct{ From, To time.Time }

// change is a change from one retention to another.
type change struct{ from, to times }

// loss returns the data that the change deletes or downsamples sooner, as of some time.
func (c change) loss(data oldest, at time.Time) (l Loss) {
	for stored, t := range data {
		// The data passes through all coarser resolutions, and any of them may have become shorter.
		for _, width := range config.Resolutions() {
			keep := lifetime(c.to, stored, width)
			first, cutoff := time.UnixMilli(t).UTC(), at.Add(-keep).UTC()
			if width < stored || keep >= lifetime(c.from, stored, width) || !first.Before(cutoff) {
				continue
			}
			if l.From.IsZero() || first.Before(l.From) {
				l.From = first
			}
			if cutoff.After(l.To) {
				l.To = cutoff
			}
		}
	}
	return l
}

// loses reports whether there is any loss.
func (c change) loses(data oldest, at time.Time) bool { return c.loss(data, at) != Loss{} }

// harmless returns the part of the change that loses nothing.
func (c change) harmless(data oldest, at time.Time) times {
	t := longer(c.from, c.to)
	if (change{c.from, t}).loses(data, at) {
		// A first tier would delete older windows, which stay only while there is no tier.
		return times{Raw: config.Duration(t.Longest())}
	}
	return t
}
