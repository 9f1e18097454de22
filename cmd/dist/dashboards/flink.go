package main

import "fmt"

// inLastHour counts the events of a job's counter. Since increase extrapolates, it is only used where the counter has been reset.
func inLastHour(counter string) []query {
	const expr = `sum((max_over_time(%[1]s) - min_over_time(%[1]s) and resets(%[1]s) == 0) or round(increase(%[1]s)))`
	return one(fmt.Sprintf(expr, counter+"{JOB}[1h]"), "")
}

// flinkBoard shows Flink's jobs and TaskManagers, with the names that its reporters for Prometheus and for a Pushgateway
// give to metrics. Instances are the hosts of TaskManagers.
var flinkBoard = board{
	uid: "flink", title: "Flink", help: "Flink jobs, checkpoints, back pressure and TaskManagers.",
	metric: "flink_taskmanager_Status_JVM_CPU_Load", instance: "host",
	variables: []variable{{"job_name", "Job", "flink_jobmanager_job_uptime"}},
	rows: []row{
		{"Status", []panel{
			{title: "Running jobs", stat: true, unit: "short", queries: one(`sum(flink_jobmanager_numRunningJobs{cluster=~"$cluster"})`, "")},
			{title: "TaskManagers", stat: true, unit: "short", queries: one(`sum(flink_jobmanager_numRegisteredTaskManagers{cluster=~"$cluster"})`, "")},
			{title: "Free task slots", stat: true, unit: "short", queries: one(`sum(flink_jobmanager_taskSlotsAvailable{cluster=~"$cluster"})`, "")},
			{title: "Job uptime", help: "Shows the job that started most recently.", stat: true, unit: "ms", queries: one(`min(flink_jobmanager_job_uptime{JOB})`, "")},
			{title: "Restarts (1h)", stat: true, unit: "short", bad: 1, queries: inLastHour("flink_jobmanager_job_numRestarts")},
			{title: "Failed checkpoints (1h)", stat: true, unit: "short", bad: 1, queries: inLastHour("flink_jobmanager_job_numberOfFailedCheckpoints")},
		}},
		{"Jobs", []panel{
			{title: "Uptime", help: "Resets when the job restarts.", unit: "ms", queries: one(`flink_jobmanager_job_uptime{JOB}`, "{{job_name}}")},
			{title: "Records in", unit: "cps", queries: one(`sum by (job_name, task_name) (flink_taskmanager_job_task_numRecordsInPerSecond{SEL,job_name=~"$job_name"})`, "{{job_name}}: {{task_name}}")},
			{title: "Records out", unit: "cps", queries: one(`sum by (job_name, task_name) (flink_taskmanager_job_task_numRecordsOutPerSecond{SEL,job_name=~"$job_name"})`, "{{job_name}}: {{task_name}}")},
		}},
		{"Checkpoints", []panel{
			{title: "Last checkpoint duration", help: "There is no value until the first checkpoint.", unit: "ms", queries: one(`flink_jobmanager_job_lastCheckpointDuration{JOB} >= 0`, "{{job_name}}")},
			{title: "Last checkpoint size", unit: "bytes", queries: one(`flink_jobmanager_job_lastCheckpointSize{JOB} >= 0`, "{{job_name}}")},
			{title: "Checkpoints", help: "Counted since the job started.", unit: "short", queries: []query{
				{`flink_jobmanager_job_numberOfCompletedCheckpoints{JOB}`, "{{job_name}} completed"},
				{`flink_jobmanager_job_numberOfFailedCheckpoints{JOB}`, "{{job_name}} failed"},
				{`flink_jobmanager_job_numberOfInProgressCheckpoints{JOB}`, "{{job_name}} in progress"},
			}},
		}},
		{"Back pressure", []panel{
			{title: "Back-pressured time", help: "Shows the most back-pressured subtask. The bottleneck is the task after the last back-pressured one.", unit: "percentunit", max: 1, queries: one(`max by (job_name, task_name) (flink_taskmanager_job_task_backPressuredTimeMsPerSecond{SEL,job_name=~"$job_name"}) / 1000`, "{{job_name}}: {{task_name}}")},
			{title: "Busy time", help: "Shows the busiest subtask.", unit: "percentunit", max: 1, queries: one(`max by (job_name, task_name) (flink_taskmanager_job_task_busyTimeMsPerSecond{SEL,job_name=~"$job_name"}) / 1000`, "{{job_name}}: {{task_name}}")},
			{title: "Idle time", help: "Shows the least idle subtask.", unit: "percentunit", max: 1, queries: one(`min by (job_name, task_name) (flink_taskmanager_job_task_idleTimeMsPerSecond{SEL,job_name=~"$job_name"}) / 1000`, "{{job_name}}: {{task_name}}")},
		}},
		{"TaskManagers", []panel{
			{title: "Heap usage", unit: "percentunit", max: 1, queries: one(`flink_taskmanager_Status_JVM_Memory_Heap_Used{SEL} / flink_taskmanager_Status_JVM_Memory_Heap_Max{SEL}`, "{{host}} {{tm_id}}")},
			{title: "Non-heap memory", unit: "bytes", queries: []query{
				{`flink_taskmanager_Status_JVM_Memory_NonHeap_Used{SEL}`, "{{host}} {{tm_id}} JVM"},
				{`flink_taskmanager_Status_JVM_Memory_Direct_MemoryUsed{SEL}`, "{{host}} {{tm_id}} direct"},
				{`flink_taskmanager_Status_Flink_Memory_Managed_Used{SEL}`, "{{host}} {{tm_id}} managed"},
			}},
			{title: "Network memory usage", help: "Buffers for the data that tasks exchange.", unit: "percentunit", max: 1, queries: one(`flink_taskmanager_Status_Shuffle_Netty_UsedMemory{SEL} / flink_taskmanager_Status_Shuffle_Netty_TotalMemory{SEL}`, "{{host}} {{tm_id}}")},
			{title: "Traffic between tasks", help: "Received traffic is above the axis, and sent traffic is below it.", mirrored: true, unit: "Bps", queries: []query{
				{`sum by (host, tm_id) (flink_taskmanager_job_task_numBytesInPerSecond{SEL})`, "{{host}} {{tm_id}} received"},
				{`sum by (host, tm_id) (flink_taskmanager_job_task_numBytesOutPerSecond{SEL})`, "{{host}} {{tm_id}} sent"},
			}},
			{title: "CPU load", unit: "percentunit", max: 1, queries: one(`flink_taskmanager_Status_JVM_CPU_Load{SEL}`, "{{host}} {{tm_id}}")},
			{title: "Garbage collection time", unit: "percentunit", queries: one(`flink_taskmanager_Status_JVM_GarbageCollector_All_TimeMsPerSecond{SEL} / 1000`, "{{host}} {{tm_id}}")},
		}},
	},
}
