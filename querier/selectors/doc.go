// Package selectors finds the series selectors of rules and dashboards, and knows which of them stop matching after a move from
// Prometheus. A rule with such a selector never fires again, but stays healthy.
package selectors
