package problems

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
	sd "github.com/barograph-db/barograph/cluster/discover/kinds"
	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/push"
	"github.com/barograph-db/barograph/ingest/remotewrite/sender"
	"github.com/barograph-db/barograph/ingest/scrape"
	"github.com/barograph-db/barograph/ingest/share"
	"github.com/barograph-db/barograph/ruler/alertmanager"
	"github.com/barograph-db/barograph/storage/base/diskfull"
)

// nodeState is the state of this node that other nodes cannot observe.
type nodeState struct {
	phase   Phase
	waits   string // the condition that the node waits for while it starts
	started time.Time
	dir     string
	disk    vfs.DiskUsage // zero if the file system does not report it
	metrics *metricHistory
	// refused is the error for which the process rejected configFile; "" if it did not.
	configFile, refused string
	drift               *share.Drift // of the scrape jobs of another node; nil if there is none
	process             int
	// unusableLimits has a warning for each such limit of a user.
	unusableLimits []string
	// settings are the conditions of the retention and the scopes.
	settings []cluster.HealthCondition
	// targets is the number of targets if none of them can be scraped, else 0. failure is the first error.
	targets int
	failure string
	// notBuilt are the kinds of service discovery that the configuration uses and this build lacks.
	notBuilt []sd.Missing
	// shards is the number of shards among which prometheus-operator divides the targets of a cluster; 0 if it does not.
	shards      uint64
	targetFiles []discover.FileError
	duplicates  scrape.Duplicates
	// overlaps is the number of pushed series that are in several groups, and overlap an example.
	overlaps int
	overlap  string
	// pushUsage has the use of each limit on pushed groups; it is empty until the node accepts pushes.
	pushUsage []push.Usage
	// alertmanagers that do not answer, by their URLs.
	alertmanagers []string
	// alertmanager is the status of the built-in one, which reads alertmanagerFile.
	alertmanager     alertmanager.Status
	alertmanagerFile string
	notificationsOff bool
	// hintBytes is the number of bytes buffered for each unavailable node, by name. maxHintBytes is the limit for each.
	hintBytes    map[string]int64
	maxHintBytes int64
	// missingShards names the shards that the snapshot lacked on which the node was started; "" if there are none.
	missingShards string
	// backupError is the error of the last backup round; "" if there was none, or if the node does not know it.
	backupError string
	// queryLogError is why the query log loses lines; nil if it does not.
	queryLogError error
	// oldPeers describes the sites and regions that are refused because of their release.
	oldPeers []string
	sending  sender.Overview
}

const (
	// recently is the time for which a condition stays after an event that would repeat soon if the problem remained.
	recently = time.Minute
	// lately is the same for rare events.
	lately = 15 * time.Minute
	// corruptionWindow is the same for corrupt files, and for samples that were given up.
	corruptionWindow = time.Hour
	// outboxPercent is the percentage of the outbox in use at which a node reports outbox-fills.
	outboxPercent = 75
	// lowDiskPercent is the percentage of free disk space below which a node reports disk-low.
	lowDiskPercent = 5
	// longestPass is the longest time that a full comparison with other replicas may take.
	longestPass = 8 * 24 * time.Hour
)

// conditionsOf returns the health conditions of a node. The caller adds their times.
func conditionsOf(now time.Time, c *nodeState) (conditions []cluster.HealthCondition) {
	add := func(id string, count int64, text string) {
		conditions = append(conditions, cluster.HealthCondition{ID: id, Count: count, Text: text})
	}
	each := func(id, counter string, within time.Duration) {
		for _, labels := range c.metrics.grew(counter, now.Add(-within)) {
			add(id, 0, labels)
		}
	}
	switch c.phase {
	case Starting:
		add("node-starting", 0, c.waits)
	case Stopping:
		add("node-stopping", 0, "")
	}
	if c.metrics.on("wal_failed") {
		add(logFailed, 0, "")
	}
	conditions = append(conditions, diskConditions(c)...)
	if c.missingShards != "" {
		add("shards-missing", 0, c.missingShards)
	}
	if c.refused != "" {
		why := strings.TrimPrefix(c.refused, filepath.Dir(c.configFile)+string(filepath.Separator)) // Gossip has little room.
		add("config-refused", int64(c.process), c.configFile+"\n"+why)
	}
	if c.shards > 1 {
		add(operatorShards, int64(c.shards), "")
	}
	conditions = append(conditions, c.settings...)
	if len(c.unusableLimits) > 0 {
		add(limitUnusable, int64(len(c.unusableLimits)), c.unusableLimits[0])
	}
	if d := c.drift; d != nil {
		add("config-differs", 0, d.Node+"\n"+d.Difference)
	}
	conditions = slices.Concat(conditions, notificationConditions(c), discoveryConditions(c), remoteWriteConditions(c.sending))
	if d := c.duplicates; d.Targets > 0 {
		add("duplicate-targets", int64(d.Targets), fmt.Sprintf("%s and %s, with %s", d.A, d.B, d.A.Public))
	}
	for _, peer := range c.oldPeers {
		add(peerTooOld, 0, peer)
	}
	if c.queryLogError != nil {
		add(queryLogFails, 0, c.queryLogError.Error())
	}
	if c.overlaps > 0 {
		add("push-overlap", int64(c.overlaps), c.overlap)
	}
	if c.targets > 0 {
		add("scrapes-fail", int64(c.targets), c.failure)
	}
	failing := slices.Clone(c.alertmanagers)
	for _, url := range c.metrics.grew("notifications_errors_total", now.Add(-2*recently)) {
		if c.metrics.lastIncrease("notifications_sent_total", url).Before(c.metrics.lastIncrease("notifications_errors_total", url)) {
			failing = append(failing, url)
		}
	}
	slices.Sort(failing)
	for _, url := range slices.Compact(failing) {
		add("alertmanager-fails", 0, url)
	}
	if len(c.metrics.grew("notifications_unaddressed_total", now.Add(-2*recently))) > 0 {
		add("alertmanager-none", 0, "")
	}
	for _, counter := range []string{"storage_corruptions_total", "block_corruptions_total", "wal_corruptions_total"} {
		if len(c.metrics.grew(counter, now.Add(-corruptionWindow))) > 0 {
			add("files-damaged", 0, "")
			break
		}
	}
	for _, region := range c.metrics.off("regions_up") {
		add("region-down", 0, region)
	}
	if c.metrics.on("admission_overloaded") {
		add("overloaded", 0, "")
	}
	each("limit-reached", "limit_refused_total", recently)
	conditions = slices.Concat(conditions, pushConditions(now, c), refusals(now, c.metrics))
	each("queries-refused", "querier_limit_hits_total", recently)
	each("connections-refused", "http_connections_refused_total", recently)
	each("deltas-omitted", "node_omitted_deltas_total", lately)
	each("samples-displaced", "storage_downsampling_displaced_samples_total", corruptionWindow)
	each("series-unprocessed", "storage_unprocessed_series_total", corruptionWindow)
	each("rules-slow", "rule_group_iterations_missed_total", lately)
	for name, bytes := range c.hintBytes {
		if share := 100 * bytes / c.maxHintBytes; share >= outboxPercent {
			add("outbox-fills", share, name)
		}
	}
	each("outbox-given-up", "outbox_given_up_bytes_total", lately)
	each("background-fails", "storage_background_failures_total", 5*recently)
	pass := c.metrics.value("repair_last_pass_seconds", "")
	if pass > longestPass.Seconds() && (!math.IsInf(pass, 1) || now.Sub(c.started) > longestPass) {
		add("repair-late", 0, "")
	}
	return append(conditions, backupConditions(now, c)...)
}

// discoveryConditions returns a condition for each kind of service discovery that the build lacks, and one for all target files that cannot be read.
func discoveryConditions(c *nodeState) (conditions []cluster.HealthCondition) {
	byKey := map[string]int{}
	for _, m := range c.notBuilt {
		if _, ok := byKey[m.Key]; !ok {
			byKey[m.Key] = len(conditions)
			conditions = append(conditions, cluster.HealthCondition{ID: "discovery-not-built", Text: m.Key + "\n" + m.Tag + "\n" + m.Job})
		}
		conditions[byKey[m.Key]].Count++
	}
	if len(c.targetFiles) > 0 {
		conditions = append(conditions, cluster.HealthCondition{ID: "target-file-unreadable", Count: int64(len(c.targetFiles)), Text: c.targetFiles[0].Reason})
	}
	return conditions
}

// diskConditions returns the condition of a disk with too little free space.
func diskConditions(c *nodeState) []cluster.HealthCondition {
	u := c.disk
	reserve := diskfull.Reserve(u, diskfull.DefaultReserve)
	switch {
	case c.metrics.on("storage_waiting", "outbox_waiting", "consensus_waiting"):
		return []cluster.HealthCondition{{ID: "disk-waiting", Text: c.dir}}
	case c.metrics.on("storage_full", "wal_full", "outbox_full") || u.TotalBytes > 0 && diskfull.Full(u, diskfull.DefaultReserve, false):
		return []cluster.HealthCondition{{ID: "disk-full", Count: int64(reserve + reserve/4), Text: c.dir}}
	case u.TotalBytes > 0 && u.AvailBytes < max(2*reserve, u.TotalBytes/100*lowDiskPercent):
		return []cluster.HealthCondition{{ID: "disk-low", Count: int64(u.AvailBytes), Text: c.dir}}
	}
	return nil
}

// byLimits are the errors that limit-reached already reports with the key of the limit.
var byLimits = []ingest.Reason{
	ingest.TooManySeries, ingest.TooManyNewSeries, ingest.TooManyNewSeriesForLong, ingest.TooManyExemplars, ingest.TooManyMetadata, ingest.MetadataTooLong,
}

// refusals returns a condition for each recent error in samples that their senders have to fix.
func refusals(now time.Time, f *metricHistory) (conditions []cluster.HealthCondition) {
	refused := f.grew("ingest_rejected_samples_total", now.Add(-recently))
	for r := range ingest.Reasons {
		if slices.Contains(refused, r.Name()) && !r.Passes() && !slices.Contains(byLimits, r) {
			conditions = append(conditions, cluster.HealthCondition{ID: "samples-refused", Text: r.ID() + "\n" + r.Message()})
		}
	}
	return conditions
}
