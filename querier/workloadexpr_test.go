package querier_test

import "fmt"

// shapes makes random queries of a workload, in the shapes of real rules and dashboards.
type shapes struct {
	*differential
	// wholeWindows limits them to what downsampled data answers exactly.
	wholeWindows bool
}

// query returns an expression whose result does not depend on the last bits of a sum.
func (s shapes) query() string {
	depth := 1 + s.rng.IntN(3)
	switch s.rng.IntN(10) {
	case 0:
		return s.quantile()
	case 1:
		return s.aggregate(s.setOperation(s.quantile(), s.integers(1)))
	case 2, 3:
		return s.aggregate(s.withPodInfo(s.rates()))
	case 4:
		return s.setOperation(s.rates(), s.integers(depth-1))
	case 5:
		return fmt.Sprintf("%s / %s", s.aggregate(s.rates()), s.aggregate(s.integers(depth-1)))
	case 6:
		return fmt.Sprintf(s.pick("avg by (g) (%s)", "quantile(0.7, %s)", `count_values("n", %s)`, "absent(%s)", "sort_desc(%s)"), s.integers(depth))
	}
	return s.integers(depth)
}

func (s shapes) window() string {
	if s.wholeWindows {
		return s.pick("5m", "10m", "1h", "6h")
	}
	return s.pick("1m", "2m", "5m", "317s", "1h", "6h")
}

func (s shapes) filter() string {
	return s.pick("", "", "", `{namespace="team-1"}`, `{pod=~"web-.?[0-4]"}`, `{g!="a"}`, `{pod="none"}`)
}

func (s shapes) rates() string {
	metric := "container_cpu_total"
	if !s.wholeWindows {
		metric = s.pick(metric, metric, metric, "events_total", "latency")
	}
	modifier := ""
	if !s.wholeWindows {
		modifier = s.pick("", "", "", " anchored", " smoothed")
	}
	return fmt.Sprintf("%s(%s%s[%s]%s)", s.pick("rate", "increase"), metric, s.filter(), s.window(), modifier)
}

func (s shapes) quantile() string {
	buckets := fmt.Sprintf("round(increase(latency_bucket%s[%s]) + 0.013)", s.filter(), s.window())
	if !s.wholeWindows {
		buckets = s.pick(buckets, buckets, buckets, "latency_bucket", "latency", `{__name__=~"latency.*"}`)
	}
	buckets = fmt.Sprintf(s.pick("%s", "sum by (le) (%s)", "sum by (le, pod) (%s)", "sum without (uid, pod) (%s)", "sum by (g) (%s)"), buckets)
	return fmt.Sprintf("histogram_quantile(%s, %s)", s.pick("0.5", "0.9", "0.99", "0", "1"), buckets)
}

// integers returns an expression whose values are integers, so that comparisons of their sums are exact.
func (s shapes) integers(depth int) string {
	if depth == 0 {
		return s.leaf()
	}
	inner := s.integers(depth - 1)
	switch s.rng.IntN(9) {
	case 0, 1:
		return s.aggregate(inner)
	case 2:
		return s.withPodInfo(inner)
	case 3, 4:
		return s.setOperation(inner, s.integers(s.rng.IntN(depth)))
	case 5:
		return s.relabel(inner)
	case 6:
		matching := s.pick("", "on (uid)", "on (pod)", "ignoring (uid, node)", "on (uid) group_left ()", "on (pod) group_left (uid)",
			"on (pod) group_right (node)", "on () group_left ()")
		return fmt.Sprintf("(%s %s %s %s)", inner, s.pick("+", "-", ">", "<=", "== bool"), matching, s.integers(s.rng.IntN(depth)))
	case 7:
		return fmt.Sprintf(s.pick("max_over_time((%s)[15m:5m])", "sum by (namespace) (topk by (namespace) (2, %s))", "sum(bottomk(3, %s))"), inner)
	}
	return fmt.Sprintf(s.pick("(%s > 0)", "(%s == 1)", "(8 * %s)", "(-%s)", "clamp_max(%s, 2)", "(%s or vector(0))", "(%s or on () vector(7))"), inner)
}

func (s shapes) leaf() string {
	selector := s.pick("pod_info", "pod_ready", "pod_ready", "container_memory") + s.filter()
	switch {
	case s.rng.IntN(20) == 0:
		selector = `{__name__=~"pod_ready|container_memory"}`
	case s.rng.IntN(20) == 0:
		return "absent_over_time(" + selector + "[" + s.window() + "])"
	case s.rng.IntN(10) == 0 && !s.wholeWindows:
		return "increase(events_total[" + s.window() + "])"
	}
	if s.wholeWindows || s.rng.IntN(5) == 0 {
		return fmt.Sprintf("%s_over_time(%s[%s])", s.pick("last", "last", "max", "count"), selector, s.window())
	}
	return selector + s.pick("", "", "", " offset 7m")
}

func (s shapes) aggregate(inner string) string {
	grouping := s.pick("", "by (namespace)", "by (g, pod)", "by (pod, node)", "by (node)", "without (uid)", "without (container, node)")
	return fmt.Sprintf("%s %s (%s)", s.pick("sum", "sum", "max", "min", "count", "group"), grouping, inner)
}

// withPodInfo joins an expression with the pods. If a pod is on two nodes, topk has a tie, and without topk it is an error.
func (s shapes) withPodInfo(inner string) string {
	info := "pod_info" + s.filter()
	if s.wholeWindows {
		info = "last_over_time(" + info + "[5m])"
	}
	return fmt.Sprintf(s.pick(
		"(%s * on (g, pod) group_left () topk by (g, pod) (1, max by (g, pod, node) (%s)))",
		"(%s * on (g, pod) group_left (node) topk by (g, pod) (1, max by (g, pod, node) (%s)))",
		"(%s * on (pod) group_left (namespace) topk by (pod) (1, %s))",
		"(%s * on (pod) group_left (node) %s)",
		"(%[2]s * on (pod) group_right (node) %[1]s)",
	), inner, info)
}

func (s shapes) setOperation(left, right string) string {
	matching := s.pick("", "", "on (pod)", "on (g, namespace)", "on ()", "ignoring (container, node)", "ignoring (uid)")
	return fmt.Sprintf("(%s %s %s %s)", left, s.pick("and", "or", "unless"), matching, right)
}

func (s shapes) relabel(inner string) string {
	return fmt.Sprintf(s.pick(
		`label_replace(%s, "workload", "$1", "pod", "(.*)-.*")`,
		`label_replace(%s, "node", "$1", "pod", "(.*)")`,
		`label_replace(%s, "uid", "", "", "")`,
		`label_replace(%s, "uid", "${1}-0", "uid", "(.*)-1")`,
		`label_replace(%s, "metric", "$1", "__name__", "(.*)")`,
		`label_replace(%s, "__name__", "renamed", "pod", "web-1.*")`,
		`label_join(%s, "uid", "/", "namespace", "pod")`,
	), inner)
}
