package config

import (
	"cmp"
	"strings"
	"time"
)

const (
	// DefaultRetention applies to a data directory that has never had another.
	DefaultRetention = Duration(30 * 24 * time.Hour)
	// UnlimitedRetention stands in for no limit on time.
	UnlimitedRetention = Duration(100 * 365 * 24 * time.Hour)
)

// Setting is a value with the name of the flag or key that sets it. The zero Setting is not set.
type Setting[T any] struct {
	Name  string
	Value T
}

// Candidates are the settings of one value, in their order of precedence.
type Candidates[T any] struct {
	// Winner is the one that applies, if any.
	Winner     Setting[T]
	Overridden []Setting[T]
}

// Given reports whether any setting applies.
func (c Candidates[T]) Given() bool { return c.Winner.Name != "" }

// add adds a setting of a lower precedence than the others. One that is not eligible loses even if there are no others.
func (c *Candidates[T]) add(name string, value T, eligible bool) {
	if eligible && !c.Given() {
		c.Winner = Setting[T]{name, value}
	} else {
		c.Overridden = append(c.Overridden, Setting[T]{name, value})
	}
}

// RetentionSettings is what the flags and the file say about the general retention, without any defaults.
// Package retention decides what is in force.
type RetentionSettings struct {
	Time  Candidates[Duration]
	Tiers Candidates[Tiers]
	Size  Candidates[RetentionSize]
	// SizeLacksUnit is set if the size that applies is a small number without a unit, which is hardly meant as bytes.
	SizeLacksUnit bool
	// Malformed is the error in storage.tsdb.retention, if there is one.
	Malformed string
	Confirm   RetentionConfirmation

	// OnOldData and OnNewData are what release 0.4.0 makes of the same settings; a Time of 0 is its default. It lets
	// storage.tsdb.retention delete only from a data directory and a cluster that no earlier release has created.
	OnOldData, OnNewData Retention
}

// WithDefaults returns the retention that the settings give a new standalone node.
func (s RetentionSettings) WithDefaults() Retention {
	size := s.Size.Winner.Value
	return Retention{Time: cmp.Or(s.Time.Winner.Value, DefaultRetention), Tiers: s.Tiers.Winner.Value, Size: size.Bytes, Percentage: size.Percentage}
}

// RetentionSettings collects the settings in their order of precedence: Barograph's flags, barograph.retention,
// storage.tsdb.retention, and Prometheus' flags. As in Prometheus, that section replaces both of those flags.
func (c *Flags) RetentionSettings(f *File) RetentionSettings {
	s := RetentionSettings{
		Malformed: f.tsdb.malformed, Confirm: c.Storage.RetentionConfirm,
		OnOldData: c.retentionIn040(f, false), OnNewData: c.retentionIn040(f, true),
	}
	c.collectTimes(f, &s)
	c.collectSizes(f, &s)

	return s
}

func (c *Flags) collectTimes(f *File, s *RetentionSettings) {
	prom := c.Storage.Prometheus
	add := func(name string, times RetentionTimes, eligible bool) {
		if times.Raw != 0 {
			s.Time.add(name, times.Raw, eligible)
		}
		if !times.Tiers.IsZero() {
			s.Tiers.add(name, times.Tiers, eligible)
		}
	}
	add("--storage.retention", c.Storage.Retention, true)
	add("barograph.retention", RetentionTimes{f.written.time, f.Barograph.Retention.Tiers}, true)

	// Prometheus' key says when samples are deleted. Tiers say that too, and win.
	hasTiers := s.Tiers.Given() || !prom.Times.Tiers.IsZero()
	add(tsdbRetentionKey, RetentionTimes{Raw: f.tsdb.effectiveTime()}, !hasTiers)
	add("--storage.tsdb.retention.time", prom.Times, c.Storage.Retention == RetentionTimes{})
	if prom.size.Bytes > 0 && !hasTiers {
		add("--storage.tsdb.retention.size", RetentionTimes{Raw: UnlimitedRetention}, true)
	}
}

func (c *Flags) collectSizes(f *File, s *RetentionSettings) {
	add := func(name string, size writtenSize, eligible bool) {
		if size == (writtenSize{}) {
			return
		}
		if eligible && !s.Size.Given() {
			s.SizeLacksUnit = size.lacksUnit()
		}
		s.Size.add(name, size.RetentionSize, eligible)
	}
	add("--storage.retention-size", writtenSize{RetentionSize{Bytes: c.Storage.RetentionSize}, c.given.retentionSize}, true)
	add("barograph.retention.size", writtenSize{RetentionSize{Bytes: f.Barograph.Retention.Size}, f.written.size}, true)

	// A percentage of 0 leaves the limit to the size, and lifts it only if there is no size.
	if f.tsdb.percentage.Percentage > 0 || f.tsdb.size == (writtenSize{}) {
		add(tsdbRetentionKey+".percentage", f.tsdb.percentage, true)
	}
	add(tsdbRetentionKey+".size", f.tsdb.size, true)
	add("--storage.tsdb.retention.size", c.Storage.Prometheus.size, !f.tsdb.given || f.tsdb.malformed != "")
}

// retentionIn040 returns the retention that release 0.4.0 applies, which takes Prometheus' flags for its own. If it refuses the
// file, the result is that of 0.3.0, which ignores storage.tsdb.retention.
func (c *Flags) retentionIn040(f *File, newData bool) Retention {
	times, size, prom := c.Storage.Retention, c.Storage.RetentionSize, c.Storage.Prometheus
	if times == (RetentionTimes{}) && !c.given.zeroRetention {
		times = prom.Times
		if !prom.hasTime && prom.size.text != "" {
			times.Raw = UnlimitedRetention
		}
	}
	if size == 0 && c.given.retentionSize == "" {
		size = prom.size.Bytes
	}

	own := f.Barograph.Retention
	r := Retention{Time: cmp.Or(times.Raw, f.written.time), Tiers: cmp.Or(times.Tiers, own.Tiers), Size: cmp.Or(size, own.Size)}
	if f.tsdb.refusedBy040 {
		return r
	}

	if newData {
		r.Size = cmp.Or(r.Size, f.tsdb.size.Bytes)
	}
	switch {
	case r.Time != 0, !r.Tiers.IsZero(), f.written.zeroTime, c.given.zeroRetention, prom.hasTime:
	case f.tsdb.time == 0 && f.tsdb.size.Bytes != 0 && r.Size != 0:
		r.Time = UnlimitedRetention
	case f.tsdb.time > DefaultRetention, newData:
		r.Time = f.tsdb.time
	}
	return r
}

// writtenRetention is barograph.retention as it is written, before defaults apply.
type writtenRetention struct {
	time     Duration
	zeroTime bool // The time is given as 0.
	size     string
}

// Limit returns the limit on size.
func (r Retention) Limit() RetentionSize { return RetentionSize{r.Size, r.Percentage} }

// String returns the retention as Prometheus shows its own.
func (r Retention) String() string {
	switch {
	case r.Percentage > 0:
		return r.Times().String() + " or " + r.Limit().String()
	case r.Size > 0:
		return r.Times().String() + " or " + r.Size.String()
	}
	return r.Times().String()
}

// RetentionConfirmation is the value of --storage.retention-confirm: times as in --storage.retention, a size, or both.
type RetentionConfirmation struct {
	Times RetentionTimes
	Size  RetentionSize
}

// Set reads the flag's value.
func (c *RetentionConfirmation) Set(s string) error {
	*c = RetentionConfirmation{}
	var times []string
	for _, part := range split([]string{s}) {
		// 6m is a size too, but is read as a time.
		if new(Duration).Set(part) == nil || c.Size.UnmarshalText([]byte(part)) != nil {
			times = append(times, part)
		}
	}
	if len(times) == 0 {
		return nil
	}
	return c.Times.Set(strings.Join(times, ","))
}

func (c RetentionConfirmation) String() string {
	if c.Size == (RetentionSize{}) {
		return c.Times.String()
	}
	return strings.TrimPrefix(c.Times.String()+","+c.Size.String(), ",")
}
