// Command bench measures whole servers and clusters. "bench help" lists its commands, and "bench help COMMAND" their flags.
//
// The default command, "compare", compares Barograph with Prometheus and VictoriaMetrics. Each target gets the same remote-write
// requests, then the same queries. Then it is killed under load and restarted. A run prints a Markdown table of the
// servers' costs and their ratios.
//
//	data (by seed) ──► requests, encoded once into a file ──► target after target
//
// The costs are those of the server process: CPU time (user and system), peak resident memory, bytes written, and the
// size of the data directory. Wall time is not compared, since machines are shared. The client only reads encoded
// requests and sends them, so it uses little CPU time beside the server.
//
// Costs are counted until all samples are in files as they stay for the next hours: after the load, each target is told to
// flush. The hour of samples in the scenario "steady" ends ten minutes after an even hour (UTC), so that Barograph always has
// them in two parts. Queries begin when a server has finished compacting.
//
// The scenarios "restart" and "hours" need samples that Barograph has not flushed yet. Their time is compressed: hours of
// scrapes get timestamps of the last minutes. Barograph's memory and log depend on the number of samples, and not on the
// time between them. "hours" flushes when two of its three hours have arrived.
//
// The command "jobs" ranks many jobs by Barograph's CPU time beside the better peer's, on a small and a large input from package
// pods. Each row of write/ and scrape/ has new servers. The others share theirs, which take turns at each measurement:
//
//	half an hour ──► [read/] ──► [chore/restart] ──► flush ──► [flushed/] ──► [variables/] ──► [the other chores]
//	five minutes ──► flush ──► [deleted/none] ──► delete 1,000 series, one at a time ──► [deleted/1000]
//
// The rows of native/ and days/ read stores of their own. Lists and written floats must equal what was sent, and all other answers
// those of Prometheus, or without it those of the baseline. A wrong answer of Barograph fails the command.
//
// The command "kubernetes" runs the queries of package workload on the data of package kube. All targets run side by side, also
// with -clusters, and get each query in turn:
//
//	SLO series ──► compact ──► all series ──► wait until idle ──► compare answers ──► [rounds of all queries]
//
// The command "services" does the same with package services, and repeats the queries after a flush of Barograph's heads.
// The command "slos" repeats the rules of package slo at advancing times, with the servers' default caches.
//
// The command "long-windows" writes a month of counters into a data directory once. Each query gets a node with a copy of it:
//
//	copy ──► today's samples ──► flush, restart ──► the last minutes ──► [query]
//
// With -clusters, bench compares clusters of Barograph with each other. The clusters of all layouts run side by side
// and are loaded in turns:
//
//	all start ──► [idle] ──► a twentieth of the requests to each, again and again ──► flush, queries: one after the other
//
// Each cluster gets the same requests, spread over its nodes. The CPU time is the total of its nodes, without the time
// that they use when idle during others' turns. -measure adds the cost of queries with and without push-down, and the
// cost of moving a share of the data to a new node.
//
// With -baseline, another barograph binary takes part. In the scenarios it gets a column of its own, and does not count
// as a peer. With -clusters, its clusters are loaded in turns with the others, so that even small differences in CPU time
// show.
//
// The command "scale" measures how costs grow with the size of a cluster. It runs one cluster after another, each with
// three replicas in three zones. For each node there are 10,000 series and two requests a second, which arrive at
// random times and at random nodes, whether or not earlier ones have been answered:
//
//	start ──► warm-up ──► [load] ──► [idle] ──► [heap] ──► [queries] ──► kill a node ──► [queries]
//
// The heap is the live heap after garbage collection. It is divided by the series in the nodes' heads, with and without
// the fixed heap of a node. The fixed heap is that of an empty node of the first cluster, so whatever an empty node
// needs in addition in a larger cluster is charged to its series. The figures about placement are computed by package
// placement as bench was built with it, and do not depend on -barograph.
//
// The command "soak" measures peaks instead of averages. Series arrive in scattered order, and each round of scrapes is
// sent as soon as the last one is acknowledged. Timestamps lie in the future, so that a node treats them as current and
// only flushes when it is told to:
//
//	rounds   one node: [CPU time of each round] across two slot boundaries and a flush ──► restart ──► [a round]
//	away     three replicas: stop one ──► rounds ──► start it ──► rounds overtake its hints ──► [peak heaps]
//	seal     one node: yesterday's samples, flushed slot by slot ──► [heap while the day is sealed]
//	rolling  like away, for each node in turn and across a flush; a node that exceeds its memory limit is killed
//	full     default limits: new series until some are rejected ──► a slot ──► kill ──► replay ──► flush, [peak memory of each]
//
// Peak heaps come from the runtime's trace of garbage collections. After an absence, each replica's data is opened by a
// standalone node, which must have every acknowledged sample.
//
// In "overload", senders replay a backlog. Like the shards of Prometheus' queue, each has its own series and one request in
// flight, and retries it. They obey Retry-After on one cluster, and ignore it on another. Meanwhile the nodes scrape targets and
// evaluate a rule, and get current writes and small queries. The overload ends when the senders disconnect:
//
//	create the series ──► [16 senders] ──► [64 senders] ──► [1,000 senders] ──► [until latencies are normal] ──► count samples
//
// In "starve", writes and queries arrive at a fixed rate, and none is repeated. During the overload there are four times as
// many, and each node is suspended whenever it has used more CPU time than a calm one. The first and the last phase are compared:
//
//	warm-up ──► [calm] ──► [starved] ──► [a minute to recover] ──► [after]
//
// In "crowd", all servers have their default settings, caches included, and get the same live samples and rules:
//
//	history ──► [idle] ──► [dashboards are opened] ──► [refreshed] ──► [refreshed beside late samples] ──► [a heavy reader]
//
// The command "cold" reads the counters of the block device, so nothing else should use that. Before each measurement it evicts the
// server's files from the page cache. Barograph is also measured with half the shards, as on one of six nodes:
//
//	days ──► [seal] ──► the last six hours ──► flush, restart ──► [each panel] ──► [the same, warm]
//
// The command "cores" repeats large queries on a node with 1, 2 and 16 workers, and on clusters. It computes their longest chains from
// the labels of package tasks in a CPU profile.
//
// In "live", a million series arrive in real time, at a single node or a cluster:
//
//	scrapes, spread evenly over ten seconds ──► [series are created] ──► [measured] ──► check that all samples are stored
//
// With -kubernetes, all clusters run side by side, in zones. A Prometheus scrapes the targets of package kube, and a balancer
// gives each cluster the same requests. Traffic between zones is what the kernel counts on the connections of the processes:
//
//	[idle] ──► series are created ──► memory settles ──► [five windows] ──► read samples back ──► [live heap]
//
// In "rules", three nodes and a Prometheus evaluate the same rules over the same data, which arrive in real time:
//
//	history, then scrapes as they are due ──► [idle] rules are loaded ──► [each group evaluated] ──► [measured]
//
// In "pushes", a node receives groups as a Pushgateway does, and another node receives the same samples by remote write:
//
//	[each group a few times] ──► [measured] ──► check that all samples are stored
//
// In "flink", Flink's TaskManagers push text and Go agents push protobuf, at fixed times. They give up after ten seconds, and repeat
// nothing. With -group-size, TaskManagers share groups, and -cpu-limit suspends a target whenever it has used too much CPU time:
//
//	[cold start] ──► [steady] ──► [restart] ──► [all instances are replaced] ──► [-overload] ──► check that all pushes are stored
//
// Each phase has a flag for its length. A push counts in the phase in which it was due. Times in the table count from the beginning
// of the phase, so they include the shutdown before a restart. The peers do less than Barograph: neither syncs before it responds.
// VictoriaMetrics keeps no groups and gets only text, and a Pushgateway forgets its groups at a restart.
//
// The command "backup" measures one node that backs up to a directory. "cpu" compares the cost of continuous backup with that
// of ingestion, "age" watches the newest sample in the bucket in real time, and "transfer" runs the commands:
//
//	Prometheus blocks ──► [import] ──► seal, restart ──► [first backup] ──► [restore into an empty node]
//
// The command "remote-write" measures one node that sends its samples to a receiver which only counts them. "latency" follows each
// sample from its acknowledgement to the receiver. "catch-up" builds a backlog:
//
//	the receiver is down ──► [an hour of samples is written] ──► the receiver is back ──► [until it has all samples]
//
// The command "aged" imports the history of package aged into a data directory, which later runs with the same -dir reuse on the
// same day. Each measurement starts new processes on a copy of it, and the drill runs beside writes and queries of old days:
//
//	copies   [a node joins, a site follows, a backup is restored, ...] ──► [the receiver merges] ──► compare digests
//	drill    three nodes ──► add one, kill a sender ──► replace one, kill its successor ──► drain one; digests after each step
//
// Its part "queries" keeps a store for each set of pods: with tiers, with only raw samples, and in VictoriaMetrics.
//
//	queries  for each store and query: a new process ──► [cold] ──► [warm]; then compare the answers of the stores
//
// A run also checks the results: each target must have all samples that it acknowledged, and its answers are compared
// with Prometheus' answers.
package main
