// Package unittest runs unit tests of rules. It supports the whole file format of promtool test rules, with the same
// results. Groups are evaluated by ruler.Standalone, with the same code that nodes run.
//
//	test file ─Parse─► File ─┬─ rule_files ──► groups ─► ruler.Standalone ──┐ Query, Append
//	                         │                                        ▼
//	                         └─ tests ─► input_series ─► load ─────► Store, one for each test
//	                                   ├ alert_rule_test ──► the alerts that fire, after the evaluation before
//	                                   └ promql_expr_test ─► Query, after all of them
//
// A test advances in steps of evaluation_interval, from 0 or start_timestamp to the last eval_time. At each step it loads
// the input up to that time and evaluates all groups, regardless of their own intervals and offsets.
package unittest
