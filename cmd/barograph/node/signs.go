package node

import (
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/discover"
	"github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/scrape"
	room "github.com/barograph-db/barograph/storage/diskfull"
)

// condition is the state of this node that other nodes cannot observe.
type condition struct {
	phase   phase
	waits   string // the condition that the node waits for while it starts
	started time.Time
	dir     string
	disk    vfs.DiskUsage // zero if the file system does not report it
	figures *figures
	// refused is the error for which the process rejected configFile; "" if it did not.
	configFile, refused string
	differs             string // see troubles
	process             int
	// targets is the number of targets if none of them can be scraped, else 0. failure is the first error.
	targets int
	failure string
	// notBuilt are the kinds of service discovery that the configuration uses and this build lacks.
	notBuilt    []kinds.Missing
	targetFiles []discover.FileError
	duplicates  scrape.Duplicates
	// overlaps is the number of pushed series that are in several groups, and overlap an example.
	overlaps int
	overlap  string
	// alertmanagers that do not answer, by their URLs.
	alertmanagers []string
	// kept is the number of bytes buffered for each unavailable node, by name. room is the limit for each.
	kept map[string]int64
	room int64
}

const (
	// recently is the time for which a sign stays after an event that would repeat soon if the problem remained.
	recently = time.Minute
	// lately is the same for rare events.
	lately = 15 * time.Minute
	// damageTold is the same for corrupt files.
	damageTold = time.Hour
	// keptShare is the percentage of room in use at which a node reports outbox-fills.
	keptShare = 75
	// lowShare is the percentage of free disk space below which a node reports disk-low.
	lowShare = 5
	// longestPass is the longest time that a full comparison with other replicas may take.
	longestPass = 8 * 24 * time.Hour
	// renewWithin is the remaining lifetime of a certificate at which a node reports certificate-ends.
	renewWithin = 14 * 24 * time.Hour
)

// signsOf returns the signs of a condition. The caller adds their times.
func signsOf(now time.Time, c *condition) (signs []cluster.HealthCondition) {
	add := func(id string, count int64, text string) {
		signs = append(signs, cluster.HealthCondition{ID: id, Count: count, Text: text})
	}
	each := func(id, counter string, within time.Duration) {
		for _, labels := range c.figures.grew(counter, now.Add(-within)) {
			add(id, 0, labels)
		}
	}
	switch c.phase {
	case starting:
		add("node-starting", 0, c.waits)
	case stopping:
		add("node-stopping", 0, "")
	}
	if c.figures.on("wal_failed") {
		add("log-failed", 0, "")
	}
	signs = append(signs, diskSigns(c)...)
	if c.refused != "" {
		why := strings.TrimPrefix(c.refused, filepath.Dir(c.configFile)+string(filepath.Separator)) // Gossip has little room.
		add("config-refused", int64(c.process), c.configFile+"\n"+why)
	}
	if c.differs != "" {
		add("config-differs", 0, c.differs)
	}
	signs = append(signs, discoverySigns(c)...)
	if d := c.duplicates; d.Targets > 0 {
		add("duplicate-targets", int64(d.Targets), fmt.Sprintf("%s and %s, with %s", d.A, d.B, d.A.Public))
	}
	if c.overlaps > 0 {
		add("push-overlap", int64(c.overlaps), c.overlap)
	}
	if c.targets > 0 {
		add("scrapes-fail", int64(c.targets), c.failure)
	}
	failing := slices.Clone(c.alertmanagers)
	for _, url := range c.figures.grew("notifications_errors_total", now.Add(-2*recently)) {
		if c.figures.rose[figure{"notifications_sent_total", url}].Before(c.figures.rose[figure{"notifications_errors_total", url}]) {
			failing = append(failing, url)
		}
	}
	slices.Sort(failing)
	for _, url := range slices.Compact(failing) {
		add("alertmanager-fails", 0, url)
	}
	if len(c.figures.grew("notifications_unaddressed_total", now.Add(-2*recently))) > 0 {
		add("alertmanager-none", 0, "")
	}
	for _, counter := range []string{"storage_corruptions_total", "block_corruptions_total", "wal_corruptions_total"} {
		if len(c.figures.grew(counter, now.Add(-damageTold))) > 0 {
			add("files-damaged", 0, "")
			break
		}
	}
	for _, region := range c.figures.off("regions_up") {
		add("region-down", 0, region)
	}
	each("limit-reached", "limit_refused_total", recently)
	signs = append(signs, refusals(now, c.figures)...)
	each("queries-refused", "querier_limit_hits_total", recently)
	each("connections-refused", "http_connections_refused_total", recently)
	each("rules-slow", "rule_group_iterations_missed_total", lately)
	for name, bytes := range c.kept {
		if share := 100 * bytes / c.room; share >= keptShare {
			add("outbox-fills", share, name)
		}
	}
	each("outbox-given-up", "outbox_given_up_bytes_total", lately)
	each("background-fails", "storage_background_failures_total", 5*recently)
	for at, end := range c.figures.values {
		if at.name == "trust_certificate_expiry_timestamp_seconds" && end > 0 && time.Unix(int64(end), 0).Sub(now) < renewWithin {
			add("certificate-ends", int64(end), at.labels)
		}
	}
	pass := c.figures.values[figure{name: "repair_last_pass_seconds"}]
	if pass > longestPass.Seconds() && (!math.IsInf(pass, 1) || now.Sub(c.started) > longestPass) {
		add("repair-late", 0, "")
	}
	return signs
}

// discoverySigns returns a sign for each kind of service discovery that the build lacks, and one for all target files that cannot be read.
func discoverySigns(c *condition) (signs []cluster.HealthCondition) {
	byKey := map[string]int{}
	for _, m := range c.notBuilt {
		if _, ok := byKey[m.Key]; !ok {
			byKey[m.Key] = len(signs)
			signs = append(signs, cluster.HealthCondition{ID: "discovery-not-built", Text: m.Key + "\n" + m.Tag + "\n" + m.Job})
		}
		signs[byKey[m.Key]].Count++
	}
	if len(c.targetFiles) > 0 {
		signs = append(signs, cluster.HealthCondition{ID: "target-file-unreadable", Count: int64(len(c.targetFiles)), Text: c.targetFiles[0].Reason})
	}
	return signs
}

// diskSigns returns the sign of a disk with too little free space.
func diskSigns(c *condition) []cluster.HealthCondition {
	u := c.disk
	reserve := room.Reserve(u, room.DefaultReserve)
	switch {
	case c.figures.on("storage_waiting", "outbox_waiting", "consensus_waiting"):
		return []cluster.HealthCondition{{ID: "disk-waiting", Text: c.dir}}
	case c.figures.on("storage_full", "wal_full", "outbox_full") || u.TotalBytes > 0 && room.Full(u, room.DefaultReserve, false):
		return []cluster.HealthCondition{{ID: "disk-full", Count: int64(reserve + reserve/4), Text: c.dir}}
	case u.TotalBytes > 0 && u.AvailBytes < max(2*reserve, u.TotalBytes/100*lowShare):
		return []cluster.HealthCondition{{ID: "disk-low", Count: int64(u.AvailBytes), Text: c.dir}}
	}
	return nil
}

// byLimits are the errors that limit-reached already reports with the key of the limit.
var byLimits = []ingest.Reason{
	ingest.TooManySeries, ingest.TooManyNewSeries, ingest.TooManyNewSeriesForLong, ingest.TooManyExemplars, ingest.TooManyMetadata, ingest.MetadataTooLong,
}

// refusals returns a sign for each recent error in samples that their senders have to fix.
func refusals(now time.Time, f *figures) (signs []cluster.HealthCondition) {
	refused := f.grew("ingest_rejected_samples_total", now.Add(-recently))
	for r := range ingest.Reasons {
		if slices.Contains(refused, r.Name()) && !r.Passes() && !slices.Contains(byLimits, r) {
			signs = append(signs, cluster.HealthCondition{ID: "samples-refused", Text: r.ID() + "\n" + r.Message()})
		}
	}
	return signs
}
