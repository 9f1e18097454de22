package site

// Duties say what a node does, given the part of its site in the region. They are fixed for the life of a process.
type Duties struct {
	// Ingests is set if the node accepts writes and pushes, scrapes, enforces quotas and elects the replicas of HA pairs.
	Ingests bool
	// Alerts is set if it evaluates rules and sends notifications.
	Alerts bool
	// Exports is set if it writes backups, sends by remote write and counts the usage of metrics.
	Exports bool
	// Mirrors is set if it copies all samples and groups of the primary. Such a site can't be followed itself.
	Mirrors bool
	// Pairs is set if it shares its state with another active site. Its role then changes without a restart. As the secondary, it
	// leaves backups, remote write and changes of rule groups to the primary.
	Pairs bool
}

var (
	// PrimaryDuties are also those of a site without barograph.follow.
	PrimaryDuties = Duties{Ingests: true, Alerts: true, Exports: true}
	// StandbyDuties are also those of a primary that is handing over.
	StandbyDuties = Duties{Mirrors: true}
	// ActiveDuties are those of both active sites.
	ActiveDuties = Duties{Ingests: true, Alerts: true, Exports: true, Pairs: true}
)

// DutiesOf returns the duties of a node with barograph.follow.
func DutiesOf(active, primary bool) Duties {
	switch {
	case active:
		return ActiveDuties
	case primary:
		return PrimaryDuties
	}
	return StandbyDuties
}
