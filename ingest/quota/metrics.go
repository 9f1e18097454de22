package quota

import "github.com/prometheus/client_golang/prometheus"

var (
	activeDesc = prometheus.NewDesc("barograph_quota_active_series",
		"Active series with a user's forced labels in the shards of this node, by user. Only users with limits.active_series are listed.",
		[]string{"user"}, nil)
	limitDesc = prometheus.NewDesc("barograph_quota_active_series_limit",
		"This node's share of a user's limits.active_series, by user.",
		[]string{"user"}, nil)
	rejectedDesc = prometheus.NewDesc("barograph_quota_rejected_series_total",
		"New series that were rejected because of a user's limits.active_series, by user. A series counts each time that it is sent.",
		[]string{"user"}, nil)
)

// collector reports the usage of all users with a quota.
type collector struct{ *Quotas }

// Describe implements prometheus.Collector.
func (collector) Describe(ch chan<- *prometheus.Desc) {
	ch <- activeDesc
	ch <- limitDesc
	ch <- rejectedDesc
}

// Collect implements prometheus.Collector.
func (c collector) Collect(ch chan<- prometheus.Metric) {
	for _, one := range c.current().byLabels {
		limit, stored, rejected, ok := c.report(one)
		if !ok {
			return
		}
		for _, u := range one.users {
			ch <- prometheus.MustNewConstMetric(activeDesc, prometheus.GaugeValue, float64(stored), u.Owner())
			ch <- prometheus.MustNewConstMetric(limitDesc, prometheus.GaugeValue, float64(limit), u.Owner())
			ch <- prometheus.MustNewConstMetric(rejectedDesc, prometheus.CounterValue, float64(rejected), u.Owner())
		}
	}
}

// Usage is the number of a user's active series on this node, and this node's share of the user's limit.
type Usage struct{ Series, Limit int }

// Usage returns the usage of each user with a quota, by name.
func (q *Quotas) Usage() map[string]Usage {
	all := map[string]Usage{}
	for _, one := range q.current().byLabels {
		if limit, stored, _, ok := q.report(one); ok {
			for _, u := range one.users {
				all[u.Owner()] = Usage{Series: stored, Limit: limit}
			}
		}
	}
	return all
}

func (q *Quotas) report(one *quota) (limit, stored, rejected int, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s, ok := q.shareLocked()
	if !ok {
		return 0, 0, 0, false
	}
	return s.of(one.limit), q.storedLocked(one, s), one.rejected, true
}
