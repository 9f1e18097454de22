package main

import (
	"flag"
	"time"
)

// settings are the values of all flags.
type settings struct {
	config

	binaryPath, baselinePath, prometheusPath string
	targetList, scenarioList                 string
	clusters                                 []layout
	runs, series, perSeries                  int
	span, killAfter, clientsFor              time.Duration

	jobs             jobsOptions
	services         servicesOptions
	slos             sloOptions
	live             liveRun
	rules            ruleRun
	pushes           pushRun
	flink            flinkRun
	remoteWrite      remoteWriteRun
	remoteWriteParts string
	backup           backupRun
	backupParts      string
	scale            scaleRun
	scaleSizes       string
	soak             soakRun
	overload         overloadRun
	starve           starveRun
	crowd            crowdRun
	cold             coldRun
	cores            coresRun
	aged             agedRun
}

// commonFlags are the shared flags that every command has.
var commonFlags = []string{"barograph", "dir"}

// sharedFlags defines the flags from which commands choose by name.
func (s *settings) sharedFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.binaryPath, "barograph", "bin/barograph", "path of the barograph binary")
	fs.StringVar(&s.dir, "dir", "", "folder for data; default a temporary one, removed at the end")
	fs.StringVar(&s.baselinePath, "baseline", "", "path of another barograph binary to compare with")
	fs.StringVar(&s.prometheusPath, "prometheus", "", "path of the Prometheus that scrapes; default one that is built from the module that Barograph uses, without service discovery")
	fs.StringVar(&s.targetList, "targets", "barograph,prometheus,victoria-metrics", "servers to measure; prometheus and victoria-metrics are looked up in PATH")
	fs.StringVar(&s.scenarioList, "scenarios", "steady,million,backfill,day,restart", "scenarios to run, of which -clusters uses the first; there is also hours, which takes half an hour")
	fs.Func("clusters", "clusters of Barograph to measure: `NODESxREPLICAS,...`; with 0 replicas the nodes are of no cluster", s.setClusters)
	fs.BoolVar(&s.spread, "measure", false, "with -clusters, also measure queries with push-down and without, and how shards move to a node that joins")
	fs.IntVar(&s.runs, "runs", 1, "how many times to run the whole measurement")
	fs.IntVar(&s.series, "series", 0, "live series, instead of the measurement's own number")
	fs.DurationVar(&s.span, "span", 0, "time that the samples span, instead of the measurement's own")
	fs.IntVar(&s.perSeries, "per-series", 0, "samples of one series in a request, instead of the scenario's number")
	fs.DurationVar(&s.killAfter, "kill-after", -1, "time under load before kill -9, instead of the scenario's; 0 is never")
	fs.DurationVar(&s.clientsFor, "clients-for", -1, "time that clients ask side by side, instead of the scenario's; 0 leaves them out")
	fs.DurationVar(&s.interval, "interval", 15*time.Second, "scrape interval")
	fs.IntVar(&s.batch, "batch", 2000, "samples in a request")
	fs.IntVar(&s.conns, "connections", 4, "connections that send")
	fs.Uint64Var(&s.seed, "seed", 1, "seed of the data")
	fs.IntVar(&s.repeat, "repeat", 2, "least times that each query is asked, after once to warm up; 0 asks none")
}

func (s *settings) setClusters(list string) (err error) {
	s.clusters = nil
	if list != "" {
		s.clusters, err = layouts(list)
	}
	return err
}

func (s *settings) jobsFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.jobs.rows, "rows", "", "regular expression for the rows to run, such as 'scrape/.*/large'")
	fs.StringVar(&s.jobs.shapeText, "shape", "kube", "kube, wordy, flat or random, with any overrides of namespaces, extra, length, names, churn and noise, as in kube,churn=0.5")
	fs.IntVar(&s.jobs.repeat, "repeat", 3, "measurements of each row in a run; the servers take turns")
	fs.IntVar(&s.jobs.pace, "pace", 1, "factor for the scrape intervals, which a busy machine may not keep")
	fs.StringVar(&s.jobs.profiles, "profiles", "", "directory for CPU and heap profiles of Barograph in each row; profiling adds to its figures")
}

func (s *settings) kubernetesFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.kubernetes.pods, "pods", 600, "running pods")
	fs.UintVar(&s.kubernetes.days, "days", 3, "days of the series that SLO rules read")
	fs.StringVar(&s.kubernetes.folders, "queries", "", "run the rule files and Grafana dashboards in these folders instead of the built-in queries: FOLDER,...")
	fs.BoolVar(&s.kubernetes.details, "details", false, "also print the CPU time of each query")
}

func (s *settings) servicesFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.services.pods, "pods", 8, "pods of each of the six services; 8 have 576 histograms of each kind")
	fs.BoolVar(&s.services.details, "details", false, "also print the CPU time of each query")
}

func (s *settings) sloFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.slos.instances, "instances", 20, "instances of the service; each has 11 series for SLOs, and adds 150 pods to the joins")
	fs.BoolVar(&s.slos.details, "details", false, "also print the CPU time of each query")
}

func (s *settings) liveFlags(fs *flag.FlagSet) {
	fs.DurationVar(&s.live.span, "for", 2*time.Minute, "time for which the series are measured")
	fs.BoolVar(&s.live.kubernetes, "kubernetes", false, "instead of -targets, run -clusters (default 1x0,3x3), -baseline and the VictoriaMetrics cluster in PATH side by side, while a Prometheus sends them the series of a Kubernetes cluster")
	fs.BoolVar(&s.live.rules, "rules", false, "with -kubernetes, also evaluate the rules of a Kubernetes cluster every 30s")
	fs.BoolVar(&s.live.scraping, "scraping", false, "with -kubernetes, add a copy of each Barograph cluster that scrapes the targets itself")
	fs.BoolVar(&s.live.honorTimestamps, "honor-timestamps", true, "with -kubernetes, keep the irregular timestamps of cAdvisor's samples")
	fs.IntVar(&s.live.pods, "pods", 600, "with -kubernetes, running pods, instead of -series: 600 have 100,000 series, and 7,600 a million")
	fs.IntVar(&s.live.zones, "zones", 3, "with -kubernetes, zones to which the nodes are assigned in turn")
	fs.DurationVar(&s.live.interval, "scrape-interval", 15*time.Second, "with -kubernetes, time between the samples of a series")
	fs.DurationVar(&s.live.settle, "settle", 2*time.Minute, "with -kubernetes, time from the creation of the series to the measurement; VictoriaMetrics needs far more memory at first")
}

func (s *settings) ruleFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.rules.groups, "groups", 1000, "groups of ten rules")
	fs.DurationVar(&s.rules.interval, "group-interval", 30*time.Second, "interval of the groups")
	fs.DurationVar(&s.rules.span, "for", 2*time.Minute, "time that rules are measured")
	fs.BoolVar(&s.rules.canary, "canary", false, "afterwards, time an alert through a storm, a change of all groups, heavy queries and a killed leader")
}

func (s *settings) pushFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.pushes.groups, "groups", 10_000, "groups that are pushed")
	fs.IntVar(&s.pushes.series, "series", 100, "series of each group, an even number")
	fs.DurationVar(&s.pushes.interval, "interval", 10*time.Second, "time between pushes of a group")
	fs.DurationVar(&s.pushes.span, "for", time.Minute, "time that pushing is measured")
	fs.BoolVar(&s.pushes.reconnect, "reconnect", false, "open a connection for each push, in place of keeping them")
}

func (s *settings) remoteWriteFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.remoteWriteParts, "parts", "latency,catch-up", "what to measure: a list of latency and catch-up")
	fs.DurationVar(&s.remoteWrite.span, "for", 2*time.Minute, "time that the latency of sending is measured")
}

func (s *settings) backupFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.backupParts, "parts", "cpu,age,transfer", "what to measure: a list of cpu, age and transfer")
	fs.DurationVar(&s.backup.every, "every", roundSpan, "time between backups while their age is measured")
}

func (s *settings) scaleFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.scaleSizes, "nodes", "3,24", "sizes of the clusters; ratios are relative to the first")
	fs.DurationVar(&s.scale.span, "for", 30*time.Second, "time that the load is measured, after a warm-up of the same length")
	fs.Float64Var(&s.scale.rate, "rate", 2, "requests per second and node; lower it if the machine can't carry the largest cluster")
	fs.DurationVar(&s.scale.readyTimeout, "ready-timeout", 2*time.Minute, "time after which a cluster is reported as not ready")
	fs.StringVar(&s.scale.victoria, "victoria", "", "directory with the vmstorage and vminsert programs of VictoriaMetrics, to measure their cluster instead")
	fs.StringVar(&s.scale.profiles, "profiles", "", "directory for CPU profiles of one node of each cluster, under load and idle")
}

func (s *settings) soakFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.soak.parts, "parts", "rounds,away,seal", "what to measure: a list of rounds, away, seal, full and rolling, which needs 9 GB")
	fs.StringVar(&s.soak.kinds, "kinds", "ordinary,floats,histograms-30,histograms-160,labels,exemplars", "kinds of series with which the part full fills a node")
	fs.Int64Var(&s.soak.containerMiB, "container", 256, "memory of a node's container in the part full, in MiB")
	fs.IntVar(&s.soak.replicas, "replicas", 1, "nodes in the part full; with 3, one of them catches up")
	fs.StringVar(&s.soak.away, "away", "10m,1h", "times for which a replica is away")
	fs.IntVar(&s.soak.sealRounds, "seal-rounds", 240, "samples of each series in the day that is sealed")
	fs.Int64Var(&s.soak.seriesBytes, "series-bytes", 900, "limit of a node's resident memory in the rolling restart, in bytes per series")
}

func (s *settings) overloadFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.overload.sizes, "nodes", "1,3,6,12", "sizes of the clusters; one node is standalone")
	fs.IntVar(&s.overload.senders, "senders", 1000, "senders that each have one request in flight")
	fs.StringVar(&s.overload.retryAfter, "retry-after", "obey,ignore", "what senders do about Retry-After: a list of obey and ignore, each measured on a new cluster")
	fs.DurationVar(&s.overload.span, "for", 30*time.Second, "duration of the overload")
	fs.StringVar(&s.overload.memory, "memory", "", "GOMEMLIMIT of each node, such as 512MiB; with little memory, fewer requests wait and more are refused")
	fs.StringVar(&s.overload.cores, "cores", "", "cores that all nodes share, as a list for taskset; default those of bench")
	fs.BoolVar(&s.overload.upgrade, "upgrade", false, "only upgrade each cluster from -baseline, node by node, under the first kind of senders, and count its samples")
}

func (s *settings) starveFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.starve.nodes, "nodes", 12, "size of the cluster")
	fs.DurationVar(&s.starve.span, "for", 2*time.Minute, "duration of the overload")
	fs.Float64Var(&s.starve.rate, "rate", 0.5, "write requests per second and node; the overload has four times as many")
	fs.Float64Var(&s.starve.cpuShare, "cpu-share", 1, "CPU limit of each node during the overload, as a multiple of a calm node's usage; 0 is none")
	fs.Float64Var(&s.starve.cpuAfter, "cpu-after", 0, "CPU limit of all nodes together after the overload, as a multiple of their calm usage; 0 is none")
	fs.BoolVar(&s.starve.stopLoad, "stop-load", false, "send nothing in the minute after the overload, to see what the nodes do by themselves")
	fs.StringVar(&s.starve.profiles, "profiles", "", "directory for CPU profiles of each node in each phase of the last run")
}

func (s *settings) crowdFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.crowd.people, "people", 100, "people who each open a dashboard of 26 queries")
	fs.IntVar(&s.crowd.services, "size", 10, "services of 350 series each")
	fs.DurationVar(&s.crowd.refresh, "refresh", 30*time.Second, "time in which all people refresh; they open their dashboards in a sixth of it")
}

func (s *settings) coldFlags(fs *flag.FlagSet) {
	fs.IntVar(&s.cold.wide, "large", 50_000, "series of the large metric; 2,000 other metrics have about as many together")
	fs.IntVar(&s.cold.days, "days", 2, "sealed days")
	fs.BoolVar(&s.cold.onlyFlush, "flush", false, "instead of queries, measure one flush of all series in Barograph")
}

func (s *settings) coresFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.cores.parts, "parts", "year,recent,cluster", "what to measure: a year on one node, a sealed day and the head, and the year on three and six nodes")
	fs.IntVar(&s.cores.pods, "pods", 150, "pods that start on each day of the year")
	fs.DurationVar(&s.cores.each, "for", 3*time.Second, "time for which each query is repeated")
}

func (s *settings) agedFlags(fs *flag.FlagSet) {
	fs.StringVar(&s.aged.parts, "parts", "move,repair,standby,active,backup,restore,export", "copies to measure, or none to only build the store; there is also drill, which adds, replaces, drains and kills nodes, and queries, which runs alone on the stores of -sets")
	fs.IntVar(&s.aged.history.Days, "days", 399, "age of the store")
	fs.IntVar(&s.aged.history.RawDays, "raw-days", 30, "retention of raw samples; older ones are downsampled to 5 minutes")
	fs.IntVar(&s.aged.history.Lasting, "lasting", 200, "series that exist all the time")
	fs.IntVar(&s.aged.history.Metrics, "metrics", 1, "metrics of unequal sizes among which half of the lasting series are divided")
	fs.IntVar(&s.aged.history.Pods, "pods", 50, "pods that start on each day, with three series each")
	fs.DurationVar(&s.aged.history.PodLife, "pod-life", oneDay, "time for which a pod runs")
	fs.DurationVar(&s.aged.history.Interval, "interval", time.Minute, "time between samples; above 75s they are too few to become windows")
	fs.IntVar(&s.aged.shards, "shards", 256, "shards of the cluster; fewer move in less time")
	fs.StringVar(&s.aged.memory, "memory", "", "GOMEMLIMIT of each node; default 1GiB, and 4GiB for queries")
	fs.StringVar(&s.aged.queryBytes, "max-query-bytes", "", "barograph.query.max_query_bytes of each node, such as 4MiB")
	fs.DurationVar(&s.aged.timeout, "timeout", time.Hour, "time after which a part is given up")

	q := &s.aged.queries
	fs.StringVar(&q.sets, "sets", "deep,wide,sparse,native", "histories for queries: deep has 12 pods at 15s and wide 500 at 1m, for 400 days; sparse has 5,000 at 1h for 90 days; native has 10 with native histograms")
	fs.StringVar(&q.stores, "stores", "tiers,raw,victoria-metrics", "stores for queries: Barograph with and without downsampling, and the victoria-metrics in PATH")
	fs.StringVar(&q.match, "match", "", "regular expression for the names of the queries to run; ^$ only builds the stores")
	fs.DurationVar(&q.cpuLimit, "cpu-limit", 4*time.Minute, "CPU time after which a query is given up")
}
