// Package selectors finds the series selectors of queries, rules and dashboards, and the metrics that they read. It also knows
// which of them stop matching after a move from Prometheus. A rule with such a selector never fires again, but stays healthy.
package selectors
