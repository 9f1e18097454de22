package main

// cpuUsage is the share of each machine's CPU time that is not idle. It does not divide by the length of the window, part of which has
// no samples when a target goes down, restarts or is new.
const cpuUsage = `1 - sum by (instance) (rate(node_cpu_seconds_total{SEL,mode="idle"}[$__rate_interval])) / sum by (instance) (rate(node_cpu_seconds_total{SEL}[$__rate_interval]))`

// machineBoard shows machines by their node_exporter.
var machineBoard = board{
	uid: "machines", title: "Machines", help: "CPU, memory, disk and network metrics from node_exporter.",
	metric: "node_uname_info", instance: "instance",
	rows: []row{
		{"Status", []panel{
			{title: "CPU usage", help: "Shows the busiest machine.", stat: true, trend: true, unit: "percentunit", warn: 0.8, bad: 0.9, queries: one("max("+cpuUsage+")", "")},
			{title: "Load per CPU", stat: true, trend: true, unit: "short", bad: 2, queries: one(`max(sum by (instance) (node_load5{SEL}) / count by (instance) (node_cpu_seconds_total{SEL,mode="idle"}))`, "")},
			{title: "Memory usage", help: "Shows the machine with the highest usage.", stat: true, gauge: true, unit: "percentunit", warn: 0.8, bad: 0.9, queries: one(`max(1 - node_memory_MemAvailable_bytes{SEL} / node_memory_MemTotal_bytes{SEL})`, "")},
			{title: "Fullest file system", stat: true, gauge: true, unit: "percentunit", warn: 0.8, bad: 0.9, queries: one(`max(1 - node_filesystem_avail_bytes{SEL,fstype!~"tmpfs|ramfs|overlay|squashfs|iso9660"} / node_filesystem_size_bytes{SEL,fstype!~"tmpfs|ramfs|overlay|squashfs|iso9660"})`, "")},
			{title: "Uptime", help: "Shows the machine that booted most recently.", stat: true, unit: "s", queries: one(`min(time() - node_boot_time_seconds{SEL})`, "")},
			{title: "Machines", stat: true, unit: "short", queries: one(`count(node_uname_info{SEL})`, "")},
		}},
		{"CPU and memory", []panel{
			{title: "CPU usage", unit: "percentunit", max: 1, queries: one(cpuUsage, "{{instance}}")},
			{title: "CPU by mode", help: "Summed over the selected machines.", unit: cores, stacked: true, queries: one(`sum by (mode) (rate(node_cpu_seconds_total{SEL,mode!="idle"}[$__rate_interval]))`, "{{mode}}")},
			{title: "Load average (5m)", unit: "short", queries: one(`node_load5{SEL}`, "{{instance}}")},
			{title: "Memory usage", unit: "bytes", queries: one(`node_memory_MemTotal_bytes{SEL} - node_memory_MemAvailable_bytes{SEL}`, "{{instance}}")},
			{title: "Memory by type", help: "Summed over the selected machines.", unit: "bytes", stacked: true, queries: []query{
				{`sum(node_memory_MemTotal_bytes{SEL} - node_memory_MemFree_bytes{SEL} - node_memory_Buffers_bytes{SEL} - node_memory_Cached_bytes{SEL} - node_memory_SReclaimable_bytes{SEL})`, "processes"},
				{`sum(node_memory_Buffers_bytes{SEL} + node_memory_Cached_bytes{SEL} + node_memory_SReclaimable_bytes{SEL})`, "cache"},
				{`sum(node_memory_MemFree_bytes{SEL})`, "free"},
			}},
			{title: "Swap activity", unit: "cps", help: "Pages swapped in are above the axis, and pages swapped out are below it.", mirrored: true, queries: []query{
				{`rate(node_vmstat_pswpin{SEL}[$__rate_interval])`, "{{instance}} in"}, {`rate(node_vmstat_pswpout{SEL}[$__rate_interval])`, "{{instance}} out"},
			}},
		}},
		{"Disks", []panel{
			{title: "File system usage", unit: "percentunit", max: 1, queries: one(`1 - max by (instance, mountpoint) (node_filesystem_avail_bytes{SEL,fstype!~"tmpfs|ramfs|overlay|squashfs|iso9660"}) / max by (instance, mountpoint) (node_filesystem_size_bytes{SEL,fstype!~"tmpfs|ramfs|overlay|squashfs|iso9660"})`, "{{instance}} {{mountpoint}}")},
			{title: "Disk utilization", help: "A hard disk is saturated at 100%. An SSD may still have spare capacity.", unit: "percentunit", max: 1, queries: one(`rate(node_disk_io_time_seconds_total{SEL}[$__rate_interval])`, "{{instance}} {{device}}")},
			{title: "Disk throughput", help: "Reads are above the axis, and writes are below it.", mirrored: true, unit: "Bps", queries: []query{
				{`sum by (instance) (rate(node_disk_read_bytes_total{SEL}[$__rate_interval]))`, "{{instance}} read"},
				{`sum by (instance) (rate(node_disk_written_bytes_total{SEL}[$__rate_interval]))`, "{{instance}} written"},
			}},
		}},
		{"Network and pressure", []panel{
			{title: "Network traffic", help: "Received traffic is above the axis, and sent traffic is below it.", mirrored: true, unit: "bps", queries: []query{
				{`8 * sum by (instance) (rate(node_network_receive_bytes_total{SEL,device!="lo"}[$__rate_interval]))`, "{{instance}} received"},
				{`8 * sum by (instance) (rate(node_network_transmit_bytes_total{SEL,device!="lo"}[$__rate_interval]))`, "{{instance}} sent"},
			}},
			{title: "Packet errors and drops", nonzero: true, empty: "No errors or drops", unit: "pps", queries: []query{
				{`sum by (instance) (rate(node_network_receive_errs_total{SEL}[$__rate_interval]) + rate(node_network_transmit_errs_total{SEL}[$__rate_interval]))`, "{{instance}} errors"},
				{`sum by (instance) (rate(node_network_receive_drop_total{SEL}[$__rate_interval]) + rate(node_network_transmit_drop_total{SEL}[$__rate_interval]))`, "{{instance}} dropped"},
			}},
			{title: "Pressure stall (PSI)", help: "The share of time that tasks spent waiting for CPU, disk or memory. Each line shows the highest value among the selected machines.", unit: "percentunit", queries: []query{
				{`max(rate(node_pressure_cpu_waiting_seconds_total{SEL}[$__rate_interval]))`, "CPU"},
				{`max(rate(node_pressure_io_waiting_seconds_total{SEL}[$__rate_interval]))`, "disk"},
				{`max(rate(node_pressure_memory_waiting_seconds_total{SEL}[$__rate_interval]))`, "memory"},
			}},
		}},
	},
}
