package alarmtest

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// moment is the state of a target at a scrape. Its times are in seconds.
type moment struct {
	now, started float64
	// first is set for the first target of a job, which is the one that faults affect.
	first bool
	// restarted is set if the process has started during the simulation, so that its counters have begun at zero.
	restarted bool
	// faulty is set while the metric's fault lasts, and faultAge is the time since it began.
	faulty   bool
	faultAge float64
	// singleError is set after the one error of world.singleError.
	singleError bool
}

func (m moment) uptime() float64 { return m.now - m.started }

// metric is a series that each target of a job exposes.
type metric struct {
	series string
	// fault names the event that changes its value. The default is the metric's name.
	fault string
	value func(moment) float64
}

func (m metric) during(fault string) metric {
	m.fault = fault
	return m
}

func gauge(series string, healthy, faulty float64) metric {
	return metric{series: series, value: func(m moment) float64 {
		if m.faulty {
			return faulty
		}
		return healthy
	}}
}

func constant(series string, value float64) metric { return gauge(series, value, value) }

// counter takes increases per second.
func counter(series string, healthy, faulty float64) metric {
	return metric{series: series, value: func(m moment) float64 {
		return healthy*(m.uptime()-m.faultAge) + faulty*m.faultAge
	}}
}

// traffic is a counter whose fault is a tenfold load.
func traffic(series string) metric { return counter(series, 100, 1000) }

// failures is a counter of errors that happened long ago. During its fault there is one in each scrape.
func failures(series string) metric {
	return metric{series: series, value: func(m moment) float64 {
		const old = 40
		recent := m.faultAge / scrapeInterval.Seconds()
		if m.restarted {
			return recent
		}
		return old + recent
	}}
}

// retried is a counter of failures of which a single one deserves no alert.
func retried(series string) metric {
	return metric{series: series, value: func(m moment) float64 {
		if m.singleError {
			return failures(series).value(m) + 1
		}
		return failures(series).value(m)
	}}
}

// replayed is a counter that also counts the replay of two hours of the WAL at a start.
func replayed(series string) metric {
	return metric{series: series, value: func(m moment) float64 {
		return traffic(series).value(m) + traffic(series).value(moment{now: 2 * time.Hour.Seconds()})
	}}
}

// latency is a histogram of fast requests, which become slow during its fault.
func latency(name string) []metric {
	return []metric{
		counter(name+`_bucket{le="0.1"}`, 10, 0),
		counter(name+`_bucket{le="10"}`, 10, 10),
		counter(name+`_bucket{le="+Inf"}`, 10, 10),
	}
}

func startTime(series string) metric {
	return metric{series: series, value: func(m moment) float64 {
		if m.faulty {
			const crashInterval = 60
			return m.now - math.Mod(m.faultAge, crashInterval)
		}
		return m.started
	}}
}

// freeSpace shrinks at a pace that would use it up 25 hours after the onset, but only until then. Its fault uses it up in an hour.
func freeSpace(series string) metric {
	return metric{series: series, value: func(m moment) float64 {
		const atOnset = 500e9
		untilOnset := max(0, onset.Seconds()-m.now)
		return atOnset * (1 + untilOnset/(25*time.Hour.Seconds()) - min(1, m.faultAge/time.Hour.Seconds()))
	}}
}

// jobs has the metrics of each job. The world adds up.
var jobs = map[string][]metric{
	"node":              machineMetrics(),
	"barograph":         barographMetrics(),
	"flink-jobmanager":  jobManagerMetrics(),
	"flink-taskmanager": taskManagerMetrics(),
	"flink-pushes": {
		{series: "push_time_seconds", value: func(m moment) float64 { return m.now - m.faultAge }},
	},
	"alertmanager": {
		gauge("alertmanager_config_last_reload_successful", 1, 0),
		gauge("alertmanager_config_hash", 123, 456),
		gauge("alertmanager_cluster_members", 2, 1),
		counter("alertmanager_notifications_total", 0.1, 0.1),
		failures("alertmanager_notifications_failed_total"),
		startTime("process_start_time_seconds"),
	},
}

func machineMetrics() []metric {
	const root = `{device="sda",fstype="ext4",mountpoint="/"}`
	all := []metric{
		gauge("node_uname_info", 1, gone),
		startTime("node_boot_time_seconds"),
		gauge("node_load5", 1, 10),
		constant("node_memory_MemTotal_bytes", 16e9),
		gauge("node_memory_MemAvailable_bytes", 8e9, 0.1e9),
		gauge("node_memory_MemFree_bytes", 4e9, 0.1e9),
		constant("node_memory_Buffers_bytes", 1e9),
		gauge("node_memory_Cached_bytes", 2e9, 0),
		constant("node_memory_SReclaimable_bytes", 1e9),
		failures("node_vmstat_pswpin"),
		failures("node_vmstat_pswpout"),
		freeSpace("node_filesystem_avail_bytes" + root),
		constant("node_filesystem_size_bytes"+root, 1000e9),
		gauge("node_filesystem_files_free"+root, 500, 1),
		constant("node_filesystem_files"+root, 1000),
		gauge("node_filesystem_readonly"+root, 0, 1),
		counter("node_disk_io_time_seconds_total", 0.2, 1),
		traffic("node_disk_read_bytes_total"),
		traffic("node_disk_written_bytes_total"),
		gauge("node_timex_offset_seconds", 0.001, -2),
		gauge("node_timex_sync_status", 1, 0),
		gauge(`node_md_disks{state="failed"}`, 0, 1),
		gauge(`node_systemd_unit_state{state="failed"}`, 0, 1),
	}
	for cpu := range 2 {
		all = append(all,
			counter(fmt.Sprintf(`node_cpu_seconds_total{cpu="%d",mode="idle"}`, cpu), 0.5, 0.02),
			counter(fmt.Sprintf(`node_cpu_seconds_total{cpu="%d",mode="user"}`, cpu), 0.5, 0.98))
	}
	for _, prefix := range []string{"node_network_receive", "node_network_transmit"} {
		all = append(all, traffic(prefix+"_bytes_total"), counter(prefix+"_packets_total", 1, 1), failures(prefix+"_errs_total"), failures(prefix+"_drop_total"))
	}
	for _, resource := range []string{"cpu", "io", "memory"} {
		all = append(all, counter("node_pressure_"+resource+"_waiting_seconds_total", 0.01, 0.8))
	}
	return all
}

func jobManagerMetrics() []metric {
	const (
		prefix             = "flink_jobmanager_"
		checkpointInterval = 600 // in seconds
	)
	return []metric{
		gauge(prefix+"numRunningJobs", 1, 0),
		gauge(prefix+"numRegisteredTaskManagers", 3, 2),
		gauge(prefix+"taskSlotsAvailable", 4, 0),
		{series: prefix + "job_uptime", value: func(m moment) float64 {
			if m.faulty {
				return -1
			}
			return 1000 * m.uptime()
		}},
		retried(prefix + "job_numRestarts"),
		failures(prefix + "job_numberOfFailedCheckpoints"),
		{series: prefix + "job_numberOfCompletedCheckpoints", value: func(m moment) float64 {
			return math.Floor((m.uptime() - m.faultAge) / checkpointInterval)
		}},
		gauge(prefix+"job_numberOfInProgressCheckpoints", 0, 1),
		gauge(prefix+"job_lastCheckpointDuration", 1500, 900e3),
		gauge(prefix+"job_lastCheckpointSize", 1e6, 1e9),
	}
}

func taskManagerMetrics() []metric {
	const task, status = "flink_taskmanager_job_task_", "flink_taskmanager_Status_"
	return []metric{
		gauge(task+"numRecordsInPerSecond", 100, 0),
		gauge(task+"numRecordsOutPerSecond", 100, 0),
		gauge(task+"numBytesInPerSecond", 100, 0),
		gauge(task+"numBytesOutPerSecond", 100, 0),
		gauge(task+"isBackPressured", 0, 1).during("back_pressure"),
		gauge(task+"backPressuredTimeMsPerSecond", 0, 900).during("back_pressure"),
		gauge(task+"busyTimeMsPerSecond", 300, 1000),
		gauge(task+"idleTimeMsPerSecond", 700, 0),
		gauge(status+"JVM_CPU_Load", 0.3, 1),
		gauge(status+"JVM_Memory_Heap_Used", 50, 99),
		constant(status+"JVM_Memory_Heap_Max", 100),
		gauge(status+"JVM_Memory_NonHeap_Used", 10, 100),
		gauge(status+"JVM_Memory_Direct_MemoryUsed", 10, 100),
		gauge(status+"JVM_GarbageCollector_All_TimeMsPerSecond", 5, 500),
		gauge(status+"Flink_Memory_Managed_Used", 10, 100),
		gauge(status+"Shuffle_Netty_UsedMemory", 10, 100),
		constant(status+"Shuffle_Netty_TotalMemory", 100),
	}
}

func barographMetrics() []metric {
	all := []metric{
		startTime("process_start_time_seconds"),
		counter("process_cpu_seconds_total", 0.5, 4),
		traffic("process_network_receive_bytes_total"),
		traffic("process_network_transmit_bytes_total"),
		gauge("process_resident_memory_bytes", 1e9, 8e9),
		gauge("go_memstats_heap_inuse_bytes", 1e9, 8e9),

		gauge("barograph_node_ready", 1, 0),
		gauge("barograph_config_last_reload_successful", 1, 0),
		gauge("barograph_regions_up", 1, 0),
		gauge(`barograph_gossip_members{state="dead"}`, 0, 1),
		gauge(`barograph_problems{id="node-dead",node="c",severity="critical"}`, gone, 1).during("critical_problem"),
		gauge(`barograph_problems{id="disk-low",node="a",severity="warning"}`, gone, 1).during("warning_problem"),
		freeSpace("barograph_storage_free_bytes"),
		gauge("barograph_follow_lag_seconds", 10, 600),
		gauge("barograph_rule_group_last_duration_seconds", 1, 90),
		constant("barograph_rule_group_interval_seconds", 60),
		retried("barograph_storage_background_failures_total"),
		replayed(`barograph_head_samples_appended_total{kind="float"}`),
		replayed("barograph_head_series_created_total"),
		traffic(`barograph_ingest_written_total{kind="sample"}`),

		gauge("barograph_consensus_has_leader", 1, 0).during("no_leader"),
		{series: "barograph_consensus_leading", fault: "no_leader", value: func(m moment) float64 {
			if m.first && !m.faulty {
				return 1
			}
			return 0
		}},
	}
	add := func(kind func(string) metric, names ...string) {
		for _, name := range names {
			all = append(all, kind("barograph_"+name))
		}
	}
	add(func(name string) metric { return gauge(name, 0, 1) },
		"cluster_unreadable_shards", "cluster_unwritable_shards", "cluster_thin_shards", "cluster_moving_shards", "cluster_waiting_shards",
		"cluster_clock_ahead_seconds", "storage_full", "wal_full", "wal_failed")
	add(func(name string) metric { return gauge(name, 10, 1000) },
		"head_series", "stream_pending_frames", "outbox_bytes", "backup_age_seconds", "backup_backlog_seconds", "follow_owed_seconds",
		"querier_running_queries", "querier_queued_queries", "querier_held_bytes", "limit_in_flight_bytes", "http_connections",
		"storage_parts_bytes", "wal_size_bytes")
	add(traffic,
		"rpc_sent_bytes_total", "move_bytes_total", "repair_bytes_total", "consensus_proposals_total", "rule_evaluations_total",
		"ingest_requests_total", "scrape_samples_total", "notifications_sent_total", "backup_rounds_total", "querier_queries_total",
		"querier_query_duration_seconds_count", "http_request_duration_seconds_count", "regions_requests_total",
		"regions_received_bytes_total", "follow_received_bytes_total", "follow_samples_total")
	add(failures,
		"ingest_rejected_samples_total", "limit_refused_total", "rule_evaluation_failures_total", "rule_group_iterations_missed_total",
		"notifications_errors_total", "notifications_dropped_total", "storage_corruptions_total", "block_corruptions_total",
		"wal_corruptions_total", "follow_rejected_samples_total", "outbox_given_up_bytes_total")
	return slices.Concat(all, []metric{counter("barograph_querier_limit_hits_total", 0, 1)},
		latency("barograph_router_quorum_wait_seconds"), latency("barograph_ingest_request_duration_seconds"), latency("barograph_wal_fsync_seconds"),
		latency("barograph_scrape_duration_seconds"), latency("barograph_querier_query_duration_seconds"))
}
