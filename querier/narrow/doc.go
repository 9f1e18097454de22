// Package narrow copies matchers from one side of a join to the other, so that a panel for one namespace does not read the pods of
// all. It changes the syntax tree before a query is planned, so both engines, all estimates and other nodes see ordinary matchers.
//
//	rate(cpu{namespace="a"}[5m]) * on (namespace, pod) group_left (node) topk by (namespace, pod) (1, pod_info)
//	                                                                                                  └─ gets namespace="a"
//
// A series without a partner adds nothing to the result of a join, but it may still cause an error. So matchers on the labels of
// on (...) are copied only:
//
//   - to the right of "and" and "unless", which allow duplicates;
//   - in both directions across arithmetic and comparisons without fill, if the "one" side can have no duplicates. It must be an
//     aggregation, or topk or bottomk of one series, by labels that are all among those of on (...). This is needed for the "many"
//     side too, because Prometheus looks for no duplicates if that side is empty.
//
// On both sides, a label is followed only through these expressions. Each keeps the label, treats the series with different values of
// it separately, and has no errors that depend on the series:
//
//   - a selector with a literal metric name;
//   - the functions in rangeFunctions, of such a selector;
//   - parentheses, a sign, and an operation with a literal number;
//   - the aggregations in hasPlainGroups, by a list that has the label.
//
// Functions and arithmetic drop the type and the unit of a series along with its name, and fail if two series then collide. With
// Options.TypeUnit, a label is therefore not followed through them on the side that would be narrowed.
//
// Warnings and infos about series that are no longer read are lost, and statistics do not count those series.
package narrow
