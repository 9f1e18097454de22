// Package services generates the metrics of instrumented services, and has the queries that their dashboards and SLOs run.
//
// Each service has several pods, which count the durations of requests by route and status in three kinds of histogram: a classic
// one, a native one with exponential buckets, and a native one with custom buckets. Durations are log-normal, and some pods restart.
// Every pod also has a target_info, and each service has a week of the few series that its SLO reads.
//
// VictoriaMetrics stores a native histogram as one series for each bucket, so each query of one has an equivalent in MetricsQL.
// It does not know custom buckets, and gets those histograms as classic ones.
package services
