import type { Tree } from '@lezer/common'

/** Description explains a function or an aggregation of PromQL. */
export interface Description {
  /** Such as clamp(vector, min, max). A question mark follows optional arguments. */
  signature: string
  text: string
}

const overTime = (what: string) => `${what} of each series in the range.`
const calendar = (what: string) => `${what} in UTC, for Unix timestamps or, without an argument, for the evaluation time.`

const texts: Record<string, string> = {
  // Aggregations.
  'avg(vector)': 'Averages the series of each group. Choose the groups with “by” or “without”.',
  'bottomk(k, vector)':
    'Keeps the k series with the lowest values in each group. It chooses at every step, so a graph can have more than k lines.',
  'count(vector)': 'Counts the series in each group.',
  'count_values("label", vector)': 'Counts how many series have each distinct value, and puts that value into the given label.',
  'group(vector)': 'Returns 1 for each group. Use it to list the label combinations that exist.',
  'limit_ratio(ratio, vector)':
    'Keeps a repeatable sample of about this fraction of the series. A negative ratio selects from the other end.',
  'limitk(k, vector)': 'Keeps k series of each group, regardless of their values.',
  'max(vector)': 'The highest value among the series of each group.',
  'min(vector)': 'The lowest value among the series of each group.',
  'quantile(q, vector)': 'The q-quantile (0 to 1) across the series of each group. For histograms, use histogram_quantile.',
  'stddev(vector)': 'The population standard deviation across the series of each group.',
  'stdvar(vector)': 'The population variance across the series of each group.',
  'sum(vector)': 'Adds up the series of each group. Choose the groups with “by” or “without”. For counters, apply rate first.',
  'topk(k, vector)':
    'Keeps the k series with the highest values in each group. It chooses at every step, so a graph can have more than k lines.',

  // Change over time.
  'changes(range)': 'How many times the value of each series changed in the range.',
  'delta(range)': 'How much a gauge rose or fell, extrapolated to the whole range. For counters, use increase.',
  'deriv(range)': 'The slope of a gauge per second, from a straight line fitted to the samples in the range.',
  'double_exponential_smoothing(range, smoothing, trend)':
    'Smooths a gauge. Both factors lie between 0 and 1, and higher ones follow recent samples more closely.',
  'idelta(range)': 'The difference between the last two samples of a gauge in the range.',
  'increase(range)':
    'How much a counter grew in the range, allowing for resets. The result is extrapolated, so it may not be a whole number.',
  'integral(range, strategy?)':
    'The area under each series in the range, as value times seconds. Strategies 0 and 1 use rectangles; 2, the default, uses trapezoids.',
  'irate(range)': 'How fast a counter grew per second between its last two samples. It shows spikes, but is too noisy for alerts.',
  'predict_linear(range, seconds)': 'The value that a gauge will have after this many seconds if its trend in the range continues.',
  'rate(range)':
    'How fast a counter grew per second, averaged over the range and allowing for resets. The range should span at least four scrapes.',
  'resets(range)': 'How many times a counter dropped in the range, which usually means that its process restarted.',

  // Summaries of a range.
  'absent_over_time(range)': 'Returns 1 if no series has a sample in the range, and nothing otherwise.',
  'avg_over_time(range)': overTime('The average of the samples'),
  'count_over_time(range)': overTime('The number of samples'),
  'first_over_time(range)': overTime('The oldest sample'),
  'last_over_time(range)': overTime('The newest sample'),
  'mad_over_time(range)': overTime('The median absolute deviation of the samples'),
  'max_over_time(range)': overTime('The highest sample'),
  'min_over_time(range)': overTime('The lowest sample'),
  'present_over_time(range)': 'Returns 1 for each series that has a sample in the range.',
  'quantile_over_time(q, range)': overTime('The q-quantile (0 to 1) of the samples'),
  'stddev_over_time(range)': overTime('The population standard deviation of the samples'),
  'stdvar_over_time(range)': overTime('The population variance of the samples'),
  'sum_over_time(range)': overTime('The sum of the samples'),
  'ts_of_first_over_time(range)': overTime('The Unix timestamp of the oldest sample'),
  'ts_of_last_over_time(range)': overTime('The Unix timestamp of the newest sample'),
  'ts_of_max_over_time(range)': overTime('The Unix timestamp of the highest sample'),
  'ts_of_min_over_time(range)': overTime('The Unix timestamp of the lowest sample'),

  // Histograms.
  'histogram_avg(histogram)': 'The average of the observations in a native histogram.',
  'histogram_count(histogram)': 'The number of observations in a native histogram.',
  'histogram_fraction(lower, upper, histogram)':
    'Estimates the fraction of observations between two bounds, such as the share of requests that met a latency target.',
  'histogram_quantile(q, histogram)':
    'Estimates the q-quantile (0 to 1) of the observations. Apply rate first, and keep the le label when you sum classic buckets.',
  'histogram_quantiles(histogram, "label", q, …)': 'Estimates several quantiles at once, and tells them apart by the given label.',
  'histogram_stddev(histogram)': 'Estimates the standard deviation of the observations in a native histogram.',
  'histogram_stdvar(histogram)': 'Estimates the variance of the observations in a native histogram.',
  'histogram_sum(histogram)': 'The sum of the observations in a native histogram.',

  // Labels, order and types.
  'absent(vector)': 'Returns 1 if there are no series, and nothing otherwise. Use it to alert on a missing metric.',
  'info(vector, selector?)': 'Adds labels from the matching info metric, by default target_info, to each series.',
  'label_join(vector, "target", "separator", "source", …)':
    'Joins the values of the source labels, and writes the result to the target label.',
  'label_replace(vector, "target", "replacement", "source", "regex")':
    'Sets the target label where the regex matches the whole source label. The replacement can refer to groups, such as $1.',
  'scalar(vector)': 'Turns a single series into a plain number. With no series, or with several, it returns NaN.',
  'sort(vector)': 'Orders the table by value, lowest first. It has no effect on graphs.',
  'sort_by_label(vector, "label", …)': 'Orders the table by the values of these labels, ascending.',
  'sort_by_label_desc(vector, "label", …)': 'Orders the table by the values of these labels, descending.',
  'sort_desc(vector)': 'Orders the table by value, highest first. It has no effect on graphs.',
  'vector(number)': 'Turns a number into a series without labels. “or vector(0)” gives an empty result a default.',

  // Time.
  'day_of_month(vector?)': calendar('The day of the month (1 to 31)'),
  'day_of_week(vector?)': calendar('The weekday (0 is Sunday, 6 is Saturday)'),
  'day_of_year(vector?)': calendar('The day of the year (1 to 366)'),
  'days_in_month(vector?)': calendar('The length of the month (28 to 31 days)'),
  'end()': 'The Unix timestamp at which the query’s time range ends.',
  'hour(vector?)': calendar('The hour (0 to 23)'),
  'minute(vector?)': calendar('The minute (0 to 59)'),
  'month(vector?)': calendar('The month (1 to 12)'),
  'range()': 'The length of the query’s time range in seconds. It is 0 in an instant query.',
  'start()': 'The Unix timestamp at which the query’s time range starts.',
  'start_timestamp(vector)': 'The Unix timestamp at which each series started counting, if its source reported one.',
  'step()': 'The query’s step in seconds. It is 0 in an instant query.',
  'time()': 'The evaluation time as a Unix timestamp. In a graph, that is the time of each step.',
  'timestamp(vector)': 'The Unix timestamp of the latest sample of each series.',
  'year(vector?)': calendar('The year'),

  // Arithmetic.
  'abs(vector)': 'Removes the sign from each value.',
  'ceil(vector)': 'Rounds each value up to a whole number.',
  'clamp(vector, min, max)': 'Raises values below min to min, and lowers values above max to max.',
  'clamp_max(vector, max)': 'Lowers values above max to max.',
  'clamp_min(vector, min)': 'Raises values below min to min.',
  'exp(vector)': 'Raises e to the power of each value.',
  'floor(vector)': 'Rounds each value down to a whole number.',
  'ln(vector)': 'The logarithm of each value to base e.',
  'log10(vector)': 'The logarithm of each value to base 10.',
  'log2(vector)': 'The logarithm of each value to base 2.',
  'max_of(a, b)': 'The greater of two numbers.',
  'min_of(a, b)': 'The lesser of two numbers.',
  'round(vector, multiple?)': 'Rounds each value to the nearest whole number, or to the nearest multiple of the second argument.',
  'sgn(vector)': 'Returns 1 for positive values, −1 for negative ones, and 0 for zero.',
  'sqrt(vector)': 'The square root of each value.',

  // Trigonometry.
  'acos(vector)': 'The inverse cosine of each value, in radians.',
  'acosh(vector)': 'The inverse hyperbolic cosine of each value.',
  'asin(vector)': 'The inverse sine of each value, in radians.',
  'asinh(vector)': 'The inverse hyperbolic sine of each value.',
  'atan(vector)': 'The inverse tangent of each value, in radians.',
  'atanh(vector)': 'The inverse hyperbolic tangent of each value.',
  'cos(vector)': 'The cosine of angles given in radians.',
  'cosh(vector)': 'The hyperbolic cosine of each value.',
  'deg(vector)': 'Converts angles from radians to degrees.',
  'pi()': 'The number π.',
  'rad(vector)': 'Converts angles from degrees to radians.',
  'sin(vector)': 'The sine of angles given in radians.',
  'sinh(vector)': 'The hyperbolic sine of each value.',
  'tan(vector)': 'The tangent of angles given in radians.',
  'tanh(vector)': 'The hyperbolic tangent of each value.',
}

/** descriptions has all functions and aggregations by name. */
export const descriptions = new Map<string, Description>(
  Object.entries(texts).map(([signature, text]) => [signature.slice(0, signature.indexOf('(')), { signature, text }]),
)

/** functionAt finds the function whose name touches a position, or whose empty parentheses surround it. A metric or label of that name is none. */
export function functionAt(tree: Tree, expr: string, position: number): (Description & { from: number; to: number }) | undefined {
  const at = expr[position - 1] === '(' && expr[position] === ')' ? position - 1 : position
  for (const side of [1, -1] as const) {
    const { from, to } = tree.resolveInner(at, side)
    const description = descriptions.get(expr.slice(from, to).toLowerCase())
    if (description && /^\s*(\(|by\b|without\b)/i.test(expr.slice(to))) return { ...description, from, to }
  }
  return undefined
}
