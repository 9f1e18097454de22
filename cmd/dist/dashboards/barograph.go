package main

// rateWithoutReplay is the rate of a counter that also counts the replay of the WAL. It leaves out the time in which a node starts,
// when hours of old samples would look like a flood of new ones.
func rateWithoutReplay(counter string) string {
	const starting = `changes(process_start_time_seconds{SEL}[$__rate_interval]) > 0 or min_over_time(barograph_node_ready{SEL}[$__rate_interval]) == 0`
	return "rate(" + counter + "{SEL}[$__rate_interval]) unless ignoring (kind) (" + starting + ")"
}

// clusterBoard shows the nodes of a cluster side by side.
var clusterBoard = board{
	uid: "barograph-cluster", title: "Barograph / Cluster", help: "Shard health, replication and load across a cluster.",
	metric: "barograph_cluster_epoch", instance: "instance",
	rows: []row{
		{"Status", []panel{
			{title: "Ready nodes", stat: true, unit: "short", queries: one(`sum(barograph_node_ready{SEL})`, "")},
			{title: "Dead nodes", stat: true, unit: "short", bad: 1, queries: one(`max(barograph_gossip_members{SEL,state="dead"})`, "")},
			{title: "Unreadable shards", help: "Queries for recent samples in these shards fail.", stat: true, unit: "short", bad: 1, queries: one(`max(barograph_cluster_unreadable_shards{SEL})`, "")},
			{title: "Unwritable shards", help: "Writes to these shards fail with status 503.", stat: true, unit: "short", bad: 1, queries: one(`max(barograph_cluster_unwritable_shards{SEL})`, "")},
			{title: "Under-replicated shards", help: "Do not stop another node until this is 0.", stat: true, unit: "short", bad: 1, queries: one(`max(barograph_cluster_thin_shards{SEL})`, "")},
			{title: "Moving shards", stat: true, unit: "short", queries: one(`max(barograph_cluster_moving_shards{SEL} + barograph_cluster_waiting_shards{SEL})`, "")},
		}},
		{"Load", []panel{
			{title: "Samples stored", help: "Each sample counts once for each replica.", unit: "cps", queries: one("sum by (instance) ("+rateWithoutReplay("barograph_head_samples_appended_total")+")", "{{instance}}")},
			{title: "Query rate", unit: "ops", queries: one(`sum by (instance) (rate(barograph_querier_query_duration_seconds_count{SEL}[$__rate_interval]))`, "{{instance}}")},
			{title: "Active series", unit: "short", queries: one(`barograph_head_series{SEL}`, "{{instance}}")},
			{title: "CPU usage", unit: cores, queries: one(`rate(process_cpu_seconds_total{SEL,job="barograph"}[$__rate_interval])`, "{{instance}}")},
			{title: "Resident memory", help: "It includes garbage and the program itself, which the Overview page leaves out.", unit: "bytes", queries: one(`process_resident_memory_bytes{SEL,job="barograph"}`, "{{instance}}")},
			{title: "Free disk space", unit: "bytes", queries: one(`barograph_storage_free_bytes{SEL}`, "{{instance}}")},
		}},
		{"Replication", []panel{
			{title: "Traffic to other nodes", unit: "Bps", queries: one(`rate(barograph_rpc_sent_bytes_total{SEL}[$__rate_interval])`, "{{instance}}")},
			{title: "Write quorum latency, p99", unit: "s", queries: one(`histogram_quantile(0.99, sum by (le, instance) (rate(barograph_router_quorum_wait_seconds_bucket{SEL}[$__rate_interval])))`, "{{instance}}")},
			{title: "Unacknowledged frames by peer", help: "A high number means that the peer is slow, usually because of its disk.", unit: "short", queries: one(`sum by (peer) (barograph_stream_pending_frames{SEL})`, "{{peer}}")},
			{title: "Data buffered for unreachable nodes", unit: "bytes", queries: one(`barograph_outbox_bytes{SEL}`, "{{instance}}")},
			{title: "Rebalancing and repair traffic", unit: "Bps", queries: []query{
				{`rate(barograph_move_bytes_total{SEL}[$__rate_interval])`, "{{instance}} moves"},
				{`rate(barograph_repair_bytes_total{SEL}[$__rate_interval])`, "{{instance}} repair"},
			}},
			{title: "Clock skew", unit: "s", queries: one(`abs(barograph_cluster_clock_ahead_seconds{SEL})`, "{{instance}}")},
		}},
		{"Raft and rules", []panel{
			{title: "Raft leader", unit: "short", max: 1, queries: one(`barograph_consensus_leading{SEL}`, "{{instance}}")},
			{title: "Raft proposals", unit: "ops", queries: one(`sum by (outcome) (rate(barograph_consensus_proposals_total{SEL}[$__rate_interval]))`, "{{outcome}}")},
			{title: "Rule evaluations", unit: "ops", queries: one(`sum by (instance) (rate(barograph_rule_evaluations_total{SEL}[$__rate_interval]))`, "{{instance}}")},
		}},
	},
}

// nodeBoard shows the parts of a node.
var nodeBoard = board{
	uid: "barograph-node", title: "Barograph / Node", help: "Ingestion, queries and resources per node.",
	metric: "barograph_node_ready", instance: "instance",
	collapsed: []string{"Scraping and rules", "Backups", "Queries", "Storage and process"},
	rows: []row{
		{"Status", []panel{
			{title: "Ready", stat: true, unit: "short", states: []string{"Yes", "No"}, bad: 1, queries: one(`1 - min(barograph_node_ready{SEL})`, "")},
			{title: "Uptime", stat: true, unit: "s", queries: one(`min(time() - process_start_time_seconds{SEL,job="barograph"})`, "")},
			{title: "Active series, all replicas", help: "Summed over the selected nodes, so each series counts once for each replica.", stat: true, trend: true, unit: "short", queries: one(`sum(barograph_head_series{SEL})`, "")},
			{title: "Free disk space", stat: true, trend: true, unit: "bytes", queries: one(`min(barograph_storage_free_bytes{SEL})`, "")},
			{title: "Disk status", help: "A node rejects writes while its disk is full.", stat: true, unit: "short", states: []string{"OK", "Full"}, bad: 1, queries: one(`max(barograph_storage_full{SEL})`, "")},
			{title: "Config reload", help: "The result of the last configuration reload.", stat: true, unit: "short", states: []string{"OK", "Failed"}, bad: 1, queries: one(`1 - min(barograph_config_last_reload_successful{SEL})`, "")},
		}},
		{"Writes", []panel{
			{title: "Ingest rate", unit: "cps", queries: one(`sum by (kind) (rate(barograph_ingest_written_total{SEL}[$__rate_interval]))`, "{{kind}}")},
			{title: "Rejected samples", help: "docs/reference/errors.md explains each reason.", nonzero: true, empty: "No rejections", unit: "cps", queries: one(`sum by (reason) (rate(barograph_ingest_rejected_samples_total{SEL}[$__rate_interval]))`, "{{reason}}")},
			{title: "Write requests", unit: "reqps", queries: one(`sum by (protocol, code) (rate(barograph_ingest_requests_total{SEL}[$__rate_interval]))`, "{{protocol}} {{code}}")},
			{title: "Write latency", unit: "s", queries: []query{
				{`histogram_quantile(0.99, sum by (le, protocol) (rate(barograph_ingest_request_duration_seconds_bucket{SEL}[$__rate_interval])))`, "{{protocol}} p99"},
				{`histogram_quantile(0.5, sum by (le, protocol) (rate(barograph_ingest_request_duration_seconds_bucket{SEL}[$__rate_interval])))`, "{{protocol}} p50"},
			}},
			{title: "WAL fsync latency, p99", unit: "s", queries: one(`histogram_quantile(0.99, sum by (le, instance) (rate(barograph_wal_fsync_seconds_bucket{SEL}[$__rate_interval])))`, "{{instance}}")},
			{title: "Rejections by limit", nonzero: true, empty: "No rejections", unit: "cps", queries: one(`sum by (limit) (rate(barograph_limit_refused_total{SEL}[$__rate_interval]))`, "{{limit}}")},
		}},
		{"Scraping and rules", []panel{
			{title: "Targets down", unit: "short", queries: one(`sum by (job) (1 - up{cluster=~"$cluster"})`, "{{job}}")},
			{title: "Scrape duration, p99", unit: "s", queries: one(`histogram_quantile(0.99, sum by (le, instance) (rate(barograph_scrape_duration_seconds_bucket{SEL}[$__rate_interval])))`, "{{instance}}")},
			{title: "Scraped samples", unit: "cps", queries: one(`sum by (instance) (rate(barograph_scrape_samples_total{SEL}[$__rate_interval]))`, "{{instance}}")},
			{title: "Rule group utilization", help: "Evaluation time as a share of the group's interval. At 100%, the group starts to miss evaluations.", unit: "percentunit", queries: one(`label_replace(barograph_rule_group_last_duration_seconds{SEL} / barograph_rule_group_interval_seconds{SEL}, "group", "$2 ($1)", "rule_group", "(?:[^;]*/)?([^;]*);(.*)")`, "{{group}}")},
			{title: "Failed and missed evaluations", unit: "ops", queries: []query{
				{`sum by (instance) (rate(barograph_rule_evaluation_failures_total{SEL}[$__rate_interval]))`, "{{instance}} failed"},
				{`sum by (instance) (rate(barograph_rule_group_iterations_missed_total{SEL}[$__rate_interval]))`, "{{instance}} missed"},
			}},
			{title: "Alert notifications", unit: "cps", queries: []query{
				{`sum by (alertmanager) (rate(barograph_notifications_sent_total{SEL}[$__rate_interval]))`, "sent: {{alertmanager}}"},
				{`sum by (alertmanager) (rate(barograph_notifications_errors_total{SEL}[$__rate_interval]))`, "failed: {{alertmanager}}"},
			}},
		}},
		{"Backups", []panel{
			{title: "Backup age", help: "Time since the last complete backup. It normally stays below barograph.backup.every.", unit: "s", queries: one(`max(barograph_backup_age_seconds{SEL})`, "age")},
			{title: "Backup backlog", help: "The time range of samples that is still to be copied.", unit: "s", queries: one(`max(barograph_backup_backlog_seconds{SEL})`, "backlog")},
			{title: "Backup runs per hour", unit: "short", queries: one(`sum by (result) (increase(barograph_backup_rounds_total{SEL}[1h]))`, "{{result}}")},
		}},
		{"Queries", []panel{
			{title: "Query rate", unit: "ops", queries: one(`sum by (kind, result) (rate(barograph_querier_queries_total{SEL}[$__rate_interval]))`, "{{kind}} {{result}}")},
			{title: "Query latency", unit: "s", queries: []query{
				{`histogram_quantile(0.99, sum by (le) (rate(barograph_querier_query_duration_seconds_bucket{SEL}[$__rate_interval])))`, "p99"},
				{`histogram_quantile(0.5, sum by (le) (rate(barograph_querier_query_duration_seconds_bucket{SEL}[$__rate_interval])))`, "p50"},
			}},
			{title: "Running and queued queries", unit: "short", queries: []query{
				{`sum by (instance) (barograph_querier_running_queries{SEL})`, "{{instance}} running"},
				{`sum by (instance) (barograph_querier_queued_queries{SEL})`, "{{instance}} queued"},
			}},
			{title: "Query and write memory", unit: "bytes", queries: []query{
				{`barograph_querier_held_bytes{SEL}`, "{{instance}} queries"},
				{`barograph_limit_in_flight_bytes{SEL}`, "{{instance}} writes"},
			}},
			{title: "HTTP requests", unit: "reqps", queries: one(`sum by (handler, code) (rate(barograph_http_request_duration_seconds_count{SEL}[$__rate_interval]))`, "{{handler}} {{code}}")},
			{title: "HTTP connections", unit: "short", queries: one(`barograph_http_connections{SEL}`, "{{instance}}")},
		}},
		{"Storage and process", []panel{
			{title: "Data on disk", unit: "bytes", queries: []query{
				{`barograph_storage_parts_bytes{SEL}`, "{{instance}} parts"},
				{`barograph_wal_size_bytes{SEL}`, "{{instance}} WAL"},
			}},
			{title: "Series churn", help: "New series per second.", unit: "cps", queries: one(rateWithoutReplay("barograph_head_series_created_total"), "{{instance}}")},
			{title: "Data corruption errors", help: "Check the disk. A cluster repairs samples from other replicas.", unit: "cps", queries: one(`sum by (instance) (rate(barograph_storage_corruptions_total{SEL}[$__rate_interval]) + rate(barograph_wal_corruptions_total{SEL}[$__rate_interval]))`, "{{instance}}")},
			{title: "CPU usage", unit: cores, queries: one(`rate(process_cpu_seconds_total{SEL,job="barograph"}[$__rate_interval])`, "{{instance}}")},
			{title: "Memory usage", unit: "bytes", queries: []query{
				{`process_resident_memory_bytes{SEL,job="barograph"}`, "{{instance}} resident"},
				{`go_memstats_heap_inuse_bytes{SEL,job="barograph"}`, "{{instance}} heap"},
			}},
			{title: "Network traffic", help: "Received traffic is above the axis, and sent traffic is below it.", mirrored: true, unit: "Bps", queries: []query{
				{`rate(process_network_receive_bytes_total{SEL,job="barograph"}[$__rate_interval])`, "{{instance}} received"},
				{`rate(process_network_transmit_bytes_total{SEL,job="barograph"}[$__rate_interval])`, "{{instance}} sent"},
			}},
		}},
	},
}
