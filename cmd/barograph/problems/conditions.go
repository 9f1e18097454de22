package problems

import (
	"fmt"
	"strings"
	"time"

	"github.com/alecthomas/units"

	"github.com/barograph-db/barograph/cluster"
)

// Condition is a problem that a node reports about itself. The comments below say what Text and Count hold for each ID.
type Condition = cluster.HealthCondition

// describers turns conditions into sentences, by the ID of the problem.
var describers = map[string]func(l *list, n *cluster.NodeStatus, s Condition) Problem{
	"node-starting": func(l *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the condition that the node waits for
		why := s.Text
		if n.ID == l.Status.Self && l.Status.Waits != "" {
			why = l.Status.Waits
		}
		p := Problem{Text: n.Name + " is starting. It accepts no writes or queries until it is ready.", Mend: "Wait until it has replayed its write-ahead log."}
		if l.Replay != nil { // It knows of no other node yet.
			p.Text = fmt.Sprintf("%s is starting: %s. It accepts no writes or queries until it is ready.", n.Name, DescribeReplay(l.Replay))
		}
		if why != "" {
			p.Severity, p.Text, p.Mend = Warning, fmt.Sprintf("%s is not ready: %s.", n.Name, strings.TrimSuffix(why, ".")), "Check its cluster flags, and that the nodes can reach each other on both cluster ports. Its /-/ready endpoint has the full reason."
			if time.Since(s.Since).Abs() < soon { // Every new node waits for a moment.
				p.Severity = Info
			}
		}
		return p
	},
	slowStart:      describeSlowStart,
	queryLogFails:  describeQueryLog,
	peerTooOld:     describePeerTooOld,
	queriesWait:    describeQueriesWait,
	rulesStuck:     describeRulesStuck,
	accessLost:     describeAccessLost,
	clientsRefused: describeClientsRefused,
	writersRefused: describeWritersRefused,

	writersUnknown:     describeWritersUnknown,
	writersForbidden:   describeWritersForbidden,
	configNeedsRestart: describeConfigNeedsRestart,

	limitUnusable: describeLimitUnusable,

	nodeDisconnected: describeNodeDisconnected,
	addressUnusable:  describeAddressUnusable,
	udpBlocked:       describeUDPBlocked,
	nameShared:       describeNameShared,

	certificateEnds:      describeCertificateEnds,
	certificateUntrusted: describeCertificateUntrusted,
	webConfigRefused:     describeWebConfigRefused,
	webConfigPending:     describeWebConfigPending,
	plainHTTPRefused:     describePlainHTTPRefused,

	rescueSnapshot: describeRescueSnapshot,
	rescueFailed:   describeRescueFailed,
	nodeDetached:   describeNodeDetached,
	clusterRenamed: describeClusterRenamed,
	factorDiffers:  describeFactorDiffers,
	sendersCollide: describeSendersCollide,

	seriesLimitNear:      describeSeriesLimitNear,
	seriesExceedMemory:   describeSeriesExceedMemory,
	memoryBudgetTooSmall: describeMemoryBudgetTooSmall,
	memoryBudgetTooLarge: describeMemoryBudgetTooLarge,

	pushLimitReached: describePushLimitReached,
	pushLimitNear:    describePushLimitNear,

	raftStateFailed:     describeRaftStateFailed,
	alertmanagerConfig:  describeAlertmanagerConfig,
	alertmanagerDiffers: describeAlertmanagerDiffers,
	receiverFails:       describeReceiverFails,
	receiverBacklog:     describeReceiverBacklog,
	alertsRefused:       describeAlertsRefused,
	alertmanagerFull:    describeAlertmanagerFull,
	notificationsOff:    describeNotificationsOff,

	"node-stopping": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{Text: n.Name + " is shutting down. It rejects new writes.", Mend: "Start it again after its process has exited."}
	},
	diskStalled: describeDiskStalled,
	logFailed: func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: fmt.Sprintf("%s is exiting because a sync of its write-ahead log failed, and the state of the disk is uncertain.", n.Name),
			Mend: "Repair or replace the disk, then restart the node. The kernel log shows disk errors:", Command: kernelLog,
		}
	},
	"disk-full": func(l *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the directory; Count: bytes of free space at which writes resume
		text := fmt.Sprintf("The disk of %s is full except for a reserve: writes get 503. Queries continue, and no acknowledged sample is lost.", n.Name)
		if !l.Standalone {
			text = fmt.Sprintf("The disk of %[1]s is full except for a reserve. Writes sent to %[1]s get 503. Other nodes accept writes and buffer the samples of %[1]s. Queries continue.", n.Name)
		}
		return Problem{
			Text: text, Mend: fmt.Sprintf("Delete other files from the disk, or enlarge it, until %s are free. Writes then resume automatically. This shows the free space:", size(s.Count)),
			Command: "df -h " + Quote(s.Text),
		}
	},
	"disk-low": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the directory; Count: free bytes
		return Problem{
			Text: fmt.Sprintf("The disk of %s has only %s of free space. When it is full, writes are rejected.", n.Name, size(s.Count)),
			Mend: "Delete other files from the disk, enlarge it, or restart the nodes with a smaller --storage.retention-size or --storage.retention. " +
				"Repeat a shorter time, or a size below half of the data, in --storage.retention-confirm, or it does not apply at once. This shows the size of each directory:",
			Command: "du -xhd1 " + Quote(s.Text),
		}
	},
	"disk-waiting": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the directory
		return Problem{
			Text: fmt.Sprintf("The disk of %s has no free space at all: other files have used up the reserve, too. Writes to the disk wait until there is space. Queries continue.", n.Name),
			Mend: "Delete other files from the disk, and do not restart the node until you have. This shows the free space:", Command: "df -h " + Quote(s.Text),
		}
	},
	"memory-low": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Count: percent
		return Problem{
			Text: fmt.Sprintf("%s uses %d %% of its memory and cannot free it. It will start rejecting queries, and the operating system may kill it.", n.Name, s.Count),
			Mend: "Add memory or nodes, or store fewer series: the Cardinality page shows the metrics and labels with the most series.",
		}
	},
	"config-refused": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the file, a line feed, the error; Count: the process
		file, why, _ := strings.Cut(s.Text, "\n")
		return Problem{
			Text:    fmt.Sprintf("%s keeps its old configuration because the new one has an error: %s", n.Name, why),
			Mend:    "Correct the file named in the error. Then check and reload the configuration on the node's machine:",
			Command: fmt.Sprintf("barograph check config %s && kill -HUP %d", Quote(file), s.Count),
		}
	},
	"config-differs": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the other node, a line feed, the difference
		other, why, _ := strings.Cut(s.Text, "\n")
		return Problem{
			Text: fmt.Sprintf("%s and %s have had different scrape jobs or targets for 5 minutes. Some targets may be scraped by no node, or by two: %s.", n.Name, other, why),
			Mend: "Copy the same configuration file, and the files that it references, to all nodes. Then reload each node (SIGHUP).",
		}
	},
	"scrapes-fail": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: an error; Count: targets
		return Problem{
			Text: fmt.Sprintf("%s cannot scrape any of its targets (%d): %s", n.Name, s.Count, s.Text),
			Mend: "Check the network and DNS of the node's machine. The Targets page shows the error of each target.",
		}
	},
	"discovery-not-built": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the key, the build tag and a job, in three lines; Count: uses of the key
		key, rest, _ := strings.Cut(s.Text, "\n")
		tag, job, _ := strings.Cut(rest, "\n")
		lost := fmt.Sprintf("does not scrape the job %q", job)
		if job == "" {
			lost = "does not discover some Alertmanagers"
		}
		return Problem{
			about: key, Text: fmt.Sprintf("%s %s, because its build of Barograph lacks %s.%s", n.Name, lost, key, others(s.Count, "This also affects %d more of the configuration's entries.")),
			Mend: fmt.Sprintf("Install a released package, or build Barograph with -tags %s or -tags all_sd.", tag),
		}
	},
	"target-file-unreadable": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the error of the first file; Count: files
		return Problem{
			Text: fmt.Sprintf("%s cannot read a target file: %s. Targets that it has read from the file before stay in use until a restart.%s",
				n.Name, s.Text, others(s.Count, "This also affects %d more of its target files.")),
			Mend: "Correct or create the file, or remove it from file_sd_configs. The node reads it again within 2 seconds.",
		}
	},
	operatorShards:        describeOperatorShards,
	retentionUnconfirmed:  describeRetentionUnconfirmed,
	retentionSizeReached:  describeRetentionSizeReached,
	retentionNeedsRestart: describeRetentionNeedsRestart,
	retentionRecorded:     describeRetentionRecorded,
	retentionShortened:    describeRetentionShortened,
	retentionInvalid:      describeRetentionInvalid,
	clockJumped:           describeClockJumped,
	settingsUnrecorded:    describeSettingsUnrecorded,
	scopeRecorded:         describeScopeRecorded,
	relabelDropsUsed:      describeRelabelDropsUsed,
	relabelMerges:         describeRelabelMerges,
	"duplicate-targets": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: an example; Count: targets
		return Problem{
			Text: fmt.Sprintf("%s has %d targets with the same labels as another target, so their samples are mixed in the same series. For example: %s.", n.Name, s.Count, s.Text),
			Mend: "Give the targets different labels, or drop one in relabel_configs.",
		}
	},
	"push-overlap": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: an example; Count: series
		return Problem{
			Text: fmt.Sprintf("%s has pushed series that are in several groups (%d), and keeps storing only the newest push of each. For example: %s.", n.Name, s.Count, s.Text),
			Mend: "Delete the outdated group, or give the series different labels.",
		}
	},
	"alertmanager-fails": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: its URL
		return Problem{
			Text:    fmt.Sprintf("%s cannot send alerts to the Alertmanager at %s. Rejected alerts are dropped; others are retried until they expire.", n.Name, s.Text),
			Mend:    "Start the Alertmanager, or correct its address and credentials under alerting: in the configuration file. This sends it an empty list and shows the response:",
			Command: "curl -i -H 'Content-Type: application/json' -d '[]' " + Quote(s.Text),
		}
	},
	"alertmanager-none": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: n.Name + " has alerts to send, but service discovery finds no Alertmanager.",
			Mend: "Correct the service discovery under alerting: in the configuration file. The Status page lists the Alertmanagers that it finds.",
		}
	},
	"files-damaged": func(l *list, n *cluster.NodeStatus, _ Condition) Problem {
		p := Problem{
			Text: n.Name + " has found corrupt files. Their samples are lost: queries for that time fail or miss samples.",
			Mend: "Restore the samples from a backup. Replace the disk if the kernel log shows errors:", Command: "dmesg --level=err,warn",
		}
		if !l.Standalone && l.Status.ReplicationFactor > 1 {
			p.Text = n.Name + " has found corrupt files. It fetches their samples from other replicas."
			p.Mend = "Replace the disk if the kernel log shows errors:"
		}
		return p
	},
	"shards-missing": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the shards
		return Problem{
			Text: fmt.Sprintf("%s was started on a snapshot that lacks %s. Queries for the time before the snapshot miss their series.", n.Name, s.Text),
			Mend: fmt.Sprintf("If the other snapshots are lost, or you have restored the samples in another way, delete snapshot.json in the data directory of %s. "+
				"Otherwise import the snapshots of the other nodes:", n.Name),
			Command: "barograph import --url=" + address + " DIRECTORY...",
		}
	},
	"overloaded": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: n.Name + " receives more samples than it can store. Senders wait, or get 503 and retry. Current samples go before backlog, and imports, moves and repair are slowed down.",
			Mend: "If senders are catching up after an outage, wait until they have. Otherwise spread writes evenly over the nodes, add cores or nodes, or send fewer samples.",
		}
	},
	"limit-reached": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the configuration key
		p := Problem{about: s.Text, Text: fmt.Sprintf("%s rejects writes in whole or in part because they exceed barograph.limits.%s.", n.Name, s.Text), Mend: "Raise the limit in the configuration file, or send less data."}
		switch s.Text {
		case "active_series":
			p.Text = n.Name + " has reached barograph.limits.active_series, which by default is what fits into its memory. It rejects new series; existing series are not affected."
			p.Mend = dropSeries + " Or add memory or nodes, and raise the limit if you have set it."
		case "new_series_per_second":
			p.Text = n.Name + " receives more new series than barograph.limits.new_series_per_second allows. It rejects the excess; existing series are not affected."
			p.Mend = "Use the Cardinality page to find labels whose values keep changing, and drop them. Or raise the limit."
		case "in_flight_bytes":
			p.Text = n.Name + " is overloaded with writes and answers some of them with 503. Senders retry them."
			p.Mend = "Add memory and raise barograph.limits.in_flight_bytes, or add nodes."
		}
		return p
	},
	"samples-refused": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the ID of the error, a line feed, its message
		id, message, _ := strings.Cut(s.Text, "\n")
		return Problem{
			about: id, Text: fmt.Sprintf("%s rejects samples: %s.", n.Name, message),
			Mend: fmt.Sprintf("The senders log the error response, which names the series. docs/reference/errors.md explains %s.", id),
		}
	},
	"queries-refused": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the configuration key
		return Problem{
			about: s.Text, Text: fmt.Sprintf("%s rejects queries because they exceed barograph.query.%s.", n.Name, s.Text),
			Mend: "Query fewer series or a shorter time range, or raise the limit if the node has memory to spare. The Running queries page shows the largest queries.",
		}
	},
	"connections-refused": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: n.Name + " has reached its HTTP connection limit and is closing new connections.",
			Mend: "Raise barograph.web.max_connections. If the node's log mentions the limit on open files, also raise LimitNOFILE= in the systemd unit.",
		}
	},
	"deltas-omitted": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: from what
		return Problem{
			about: s.Text,
			Text:  fmt.Sprintf("%s leaves OpenTelemetry deltas out of %s, because the receiver would compute wrong rates from them.", n.Name, strings.ReplaceAll(s.Text, "_", " ")),
			Mend:  `Record their rates with a rule, and pass those on. To end this warning, exclude the series with __temporality__="delta".`,
		}
	},
	"samples-displaced": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: n.Name + " has received samples that overlap its downsampled windows. It could keep only the samples or the window, whichever had more.",
			Mend: "If both matter, import all samples of that time in one command, with text files joined into one. They replace the windows.",
		}
	},
	"rules-slow": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the group
		return Problem{
			about: s.Text, Text: fmt.Sprintf("The rule group %s takes longer than its interval, so %s skips evaluations.", s.Text, n.Name),
			Mend: "Split the group, or lengthen its interval. The Rules page shows how long each rule takes.",
		}
	},
	"outbox-fills": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the other node; Count: percent
		return Problem{
			about: s.Text, Text: fmt.Sprintf("%s is storing hints for %s, which is unavailable, and its outbox is %d %% full. When the outbox is full, the oldest hints are dropped, and %[2]s fetches those samples from other replicas later.", n.Name, s.Text, s.Count),
			Mend: fmt.Sprintf("Start %s soon.", s.Text),
		}
	},
	"outbox-given-up": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: n.Name + " has dropped hints for an unavailable node, because its outbox was full or series were deleted.",
			Mend: "Start that node. Do not shut down any other node until it has fetched the missing samples from other replicas.",
		}
	},
	"background-fails": func(_ *list, n *cluster.NodeStatus, s Condition) Problem { // Text: the task
		return Problem{
			about: s.Text, Text: fmt.Sprintf("A background task on %s is failing and will be retried: %s.", n.Name, s.Text),
			Mend: "See the error in the node's log. The usual causes are a full disk and disk errors.",
		}
	},
	"series-unprocessed": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: n.Name + " could not process the samples of a series, and has kept them as they are. Other series are not affected.",
			Mend: "The node's log names the series and the time range. If queries of it fail, delete it for that range. Please report the error in the log.",
		}
	},
	"repair-late": func(_ *list, n *cluster.NodeStatus, _ Condition) Problem {
		return Problem{
			Text: n.Name + " has not completed an anti-entropy repair for more than eight days.",
			Mend: "See the error in the node's log.",
		}
	},
}

// condition adds the problem that a node reports about itself.
func (l *list) condition(n *cluster.NodeStatus, s Condition) {
	p := Problem{Text: strings.TrimSpace(fmt.Sprintf("%s reports %s. %s", n.Name, s.ID, s.Text)), Mend: "The node runs a different version of Barograph. See its own Problems page for details."}
	if sentence := describers[s.ID]; sentence != nil {
		p = sentence(l, n, s)
	}
	p.ID, p.Node, p.Since = s.ID, n.Name, s.Since
	l.add(p)
}

// others formats a sentence about the remaining cases of a problem, with a leading space, unless there is only one.
func others(count int64, format string) string {
	if count <= 1 {
		return ""
	}
	return " " + fmt.Sprintf(format, count-1)
}

// size formats a number of bytes.
func size(bytes int64) string {
	return units.Base2Bytes(bytes).Round(1).String()
}
