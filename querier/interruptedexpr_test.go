package querier_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/promql/parser"
)

// everyOperation returns an expression for each function, operator and aggregation that the parser knows, and for the modifiers.
// They are built from the parser's tables, so that a new one is tested too, or fails the test if these arguments don't suit it.
func everyOperation(rng *rand.Rand) []string {
	var exprs []string
	for _, name := range slices.Sorted(maps.Keys(parser.Functions)) {
		exprs = append(exprs, callOf(parser.Functions[name], rng))
	}
	for _, item := range slices.Sorted(maps.Keys(parser.ItemTypeStr)) {
		exprs = append(exprs, usesOf(item)...)
	}
	exprs = append(exprs,
		"gauge",
		"-gauge",
		"gauge @ end()",
		"gauge > bool other",
		"gauge / gauge offset 1h",
		"gauge * on (g) group_left max by (g) (other)",
		"max by (g) (other) * on (g) group_right gauge",
		`gauge + fill (0) other{g="0"}`,
		"gauge * scalar(sum(other))",
		"increase(gauge[10h] anchored)",
		"rate(gauge[10h] smoothed)",
		"gauge smoothed",
		"rate(native[10h])",
		"sum_over_time(native[10h])",
		"histogram_quantile(0.5, rate(latency_bucket[10h]))",
	)

	// Beneath an aggregation, other nodes compute the expression, and missing points would become wrong values.
	for i := range exprs {
		if rng.IntN(2) == 0 {
			exprs[i] = fmt.Sprintf("sum by (g) (%s)", exprs[i])
		}
	}
	return exprs
}

// callOf returns an expression with a call of a function, which reads series and has a vector as its result.
func callOf(f *parser.Function, rng *rand.Rand) string {
	if f.Name == "info" { // Both regions have the same targets.
		return `info(gauge, {region!="b"})`
	}

	types := f.ArgTypes
	if f.Variadic != 0 && len(types) > 1 {
		types = types[:len(types)-1] // It is optional.
	}
	metric := "gauge"
	if strings.HasPrefix(f.Name, "histogram_") {
		metric = "native"
	}

	var args []string
	readsSeries := false
	for i, typ := range types {
		switch typ {
		case parser.ValueTypeVector:
			args, readsSeries = append(args, metric), true
		case parser.ValueTypeMatrix:
			rangeOrSubquery := []string{"[10h]", "[10h:5m]"}[rng.IntN(2)]
			args, readsSeries = append(args, metric+rangeOrSubquery), true
		case parser.ValueTypeScalar:
			args = append(args, fmt.Sprint(float64(i+1)/4)) // ascending, and valid as quantiles or factors
		default:
			args = append(args, fmt.Sprintf(`"label%d"`, i))
		}
	}

	call := fmt.Sprintf("%s(%s)", f.Name, strings.Join(args, ", "))
	switch {
	case f.ReturnType == parser.ValueTypeScalar:
		return "gauge + " + call
	case !readsSeries:
		return "gauge + on () group_left () " + call
	}
	return call
}

// usesOf returns expressions with an item of the lexer, if it is an operator or an aggregation.
func usesOf(item parser.ItemType) []string {
	switch {
	case item == parser.EQL_REGEX, item == parser.NEQ_REGEX:
		return []string{fmt.Sprintf(`gauge{g%s"0|x"}`, item)}
	case item == parser.AT:
		return []string{"max_over_time(gauge[10h] @ start())"}
	case item == parser.TRIM_UPPER, item == parser.TRIM_LOWER:
		return []string{fmt.Sprintf("native %s 1.5", item)}
	case item.IsSetOperator():
		return []string{fmt.Sprintf(`gauge{g="0"} %s other{instance!="0"}`, item)}
	case item.IsOperator():
		return []string{fmt.Sprintf("gauge %s other", item), fmt.Sprintf("gauge %s 0.5", item)}
	case item == parser.COUNT_VALUES:
		return []string{`count_values("value", round(gauge))`}
	case item == parser.QUANTILE, item == parser.LIMIT_RATIO:
		return []string{fmt.Sprintf("%s by (g) (0.75, gauge)", item)}
	case item.IsAggregatorWithParam():
		return []string{fmt.Sprintf("%s by (g) (2, gauge)", item)}
	case item.IsAggregator():
		return []string{fmt.Sprintf("%s by (g) (gauge)", item)}
	}
	return nil
}
