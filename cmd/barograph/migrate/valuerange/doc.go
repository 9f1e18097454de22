// Package valuerange divides series by the order of a label's values, with the only means that other servers have for that: regular
// expressions. A matcher and its negation together select every series.
package valuerange
