package retention

import (
	"cmp"
	"maps"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/config"
	"github.com/barograph-db/barograph/storage"
)

// Delay is how long a shorter time waits.
const Delay = 24 * time.Hour

// drasticFactor is how many times smaller than the previous limit a size has to be to look like a mistake. So does one that
// would delete over half of the data.
const drasticFactor = 10

// situation is the input of a decision, besides the record.
type situation struct {
	// settings are the current ones, and atStart those that the node was started with.
	settings, atStart config.RetentionSettings
	trust             trust
	// newData says that no release before 0.4.0 has created the data directory or the cluster.
	newData bool
	// fromSnapshot says that the store is that of a snapshot, so nothing suggests that these settings have applied to it.
	fromSnapshot bool
	data         storage.Extent
	diskBytes    int64 // 0 if unknown

	cluster string // its name; empty on a standalone node
	placed  bool   // The node has its place in the cluster, so peers lists all other nodes.
	peers   []peer

	now     time.Time
	elapsed time.Duration // since the last decision
}

// Status is the outcome of a decision.
type Status struct {
	InForce config.Retention
	// Joining is set until the node knows the times of its cluster. Nothing is too old for it until then.
	Joining bool
	// Recorded is set if a part of InForce is neither in the settings nor the default.
	Recorded bool
	// Pending is a shorter time that waits, or nil.
	Pending *Pending
	// Unconfirmed are the values that apply only when they are confirmed, because they were ignored or overridden before, or
	// are drastically small.
	Unconfirmed config.RetentionConfirmation
	// BareSize is a size that is not applied because it lacks a unit, or 0.
	BareSize config.Bytes
	// SizeReached is set for a day after the size limit in force has first deleted samples within the retention time.
	SizeReached bool
	// AfterRestart is the retention of a reloaded file, if it keeps less than InForce. Otherwise it is zero.
	AfterRestart config.Retention
	// Malformed describes a setting that can't be used, and SaveError why the record can't be written.
	Malformed, SaveError string

	// ClockProbation is how long samples still expire by the date from before a jump of the clock; 0 if there was none.
	ClockProbation time.Duration
}

// Pending is a shorter time that waits.
type Pending struct {
	Times     config.RetentionTimes
	Remaining time.Duration
	// Loss is what this node has now, and will delete or downsample when the wait ends.
	Loss Loss
}

// decision is a decision in the making.
type decision struct {
	situation
	record       record
	status       Status
	needsRestart bool
}

// decide returns the record that follows in a situation. It modifies neither.
func decide(old record, s situation) (record, Status) {
	d := decision{situation: s, record: old, status: Status{Malformed: s.settings.Malformed}}
	r := &d.record
	r.Overridden = overridden{}
	maps.Copy(r.Overridden, old.Overridden)
	if s.trust != current {
		*r = d.reconstruct(old)
	}

	if s.cluster != "" && r.Cluster != s.cluster && !d.join(r) {
		// A node with data may need its size limit to make room before it can join. A new one first learns what is unconfirmed.
		if r.Times.Raw != 0 {
			d.decideSize()
		}
		return *r, Status{InForce: retentionOf(unlimited, r.Size), Joining: true}
	}
	r.Cluster = s.cluster
	if r.Times.Raw == 0 {
		r.Times = d.initialTimes()
	}

	wanted := retentionOf(d.decideTimes(), d.decideSize())
	r.Overridden.addLosers(&s.settings)

	d.status.InForce = retentionOf(r.Times, r.Size)
	d.status.Recorded = wanted != s.settings.WithDefaults()
	if d.needsRestart {
		d.status.AfterRestart = wanted
	}
	if r.Size.Percentage > 0 && s.diskBytes == 0 {
		d.status.Malformed = cmp.Or(d.status.Malformed, "storage.tsdb.retention.percentage: the size of the disk is unknown")
	}
	return *r, d.status
}

func retentionOf(t times, size config.RetentionSize) config.Retention {
	return config.Retention{Time: t.Raw, Tiers: t.Tiers, Size: size.Bytes, Percentage: size.Percentage}
}

// decideTimes updates the times of the record, and returns those that the settings ask for.
func (d *decision) decideTimes() (wanted times) {
	r, set := &d.record, &d.settings
	reloaded := written(set) != written(&d.atStart)
	wanted = completed(written(set), r.Times)
	if exact := set.WithDefaults().Times(); !reloaded && written(set) != (times{}) && set.Confirm.Times == exact {
		wanted = normalized(exact) // What the settings leave out is confirmed too.
	}

	c, soon := change{r.Times, wanted}, d.now.Add(Delay)
	harmless := c.harmless(d.data.Oldest, soon)
	rawEntry, tiersEntry := entryOf(timeKind, set.Time.Winner), entryOf(tiersKind, set.Tiers.Winner)
	wasOverridden := wanted.Raw < r.Times.Raw && r.Overridden.has(rawEntry) || wanted.Tiers != harmless.Tiers && r.Overridden.has(tiersEntry)

	// A wait goes on only for as long as the settings ask for the same times.
	w := wait{Times: wanted}
	waiting := r.Pending.Times == wanted
	if waiting {
		w.Waited = r.Pending.Waited + d.elapsed
	}
	r.Times, r.Pending = harmless, wait{}

	switch {
	case harmless == wanted:
	case reloaded:
		d.needsRestart = true
		return wanted
	case set.Confirm.Times == wanted:
	case wasOverridden:
		d.status.Unconfirmed.Times = wanted
		return wanted
	case w.Waited < Delay && (waiting || c.loses(d.data.Oldest, soon)):
		remaining := Delay - w.Waited
		r.Pending = w
		d.status.Pending = &Pending{Times: wanted, Remaining: remaining, Loss: c.loss(d.data.Oldest, d.now.Add(remaining))}
		return wanted
	}

	r.Times = wanted
	delete(r.Overridden, rawEntry.key)
	delete(r.Overridden, tiersEntry.key)
	return wanted
}

// decideSize updates the size of the record, and returns the one that the settings ask for.
func (d *decision) decideSize() (wanted config.RetentionSize) {
	r, set := &d.record, &d.settings
	if !set.Size.Given() {
		return r.Size
	}
	wanted = set.Size.Winner.Value
	e := entryOf(sizeKind, set.Size.Winner)

	limit := r.Size.On(d.diskBytes)
	larger := wanted == config.RetentionSize{} || limit != 0 && wanted.On(d.diskBytes) >= limit
	confirmed := set.Confirm.Size == wanted
	// A size limit can't wait, since it is the remedy for a full disk. But a wrong unit must not cost the data.
	bytes := wanted.On(d.diskBytes)
	isDrastic := bytes != 0 && bytes < max(limit/drasticFactor, d.data.Bytes/2)
	switch {
	case larger, wanted == r.Size:
	case set.SizeLacksUnit && !confirmed:
		d.status.BareSize = wanted.Bytes
		return wanted
	case wanted != d.atStart.Size.Winner.Value:
		d.needsRestart = true
		return wanted
	case (r.Overridden.has(e) || isDrastic) && !confirmed:
		d.status.Unconfirmed.Size = wanted
		return wanted
	}

	r.Size = wanted
	delete(r.Overridden, e.key)
	return wanted
}
