// Package index finds series by their labels. It evaluates matchers on postings, and has the in-memory postings of the head.
//
// # Postings
//
// Postings are the numbers of the series that have a label, as a roaring bitmap. A Source provides postings: Mem, whose
// numbers are the head's indexes in order of arrival, or the index of a part, whose numbers are ordinals. Select evaluates
// matchers on any Source and returns one bitmap.
//
// # Matchers
//
// A missing label is a label with an empty value, as everywhere in Prometheus. So a matcher that does not match "" selects
// series that have the label with a matching value: the union of those postings. A matcher that matches "" excludes series
// that have the label with a value that does not match: those postings are subtracted. Selective matchers go first, and
// a Union joins the postings of each later one without making a bitmap for each value.
//
// When the values of a label are listed, the matchers on that label only filter them (ValueFilter).
//
// # Mem
//
//	names   "__name__" "instance" "job" ...                 a name has a number
//	pairs   0: job="api"   1: __name__="up"   2: ...        a label has a number and its postings
//	sets    series 0: 1 2 0   series 1: 7 2 0   ...         a series' labels: uvarint pair numbers
//
// Each label is stored once. A series costs two or three bytes per label besides a string header, and its label bytes are
// rebuilt on demand. Short postings are sorted arrays, longer ones roaring bitmaps. Bitmaps are copied on write once a
// reader has them.
//
// Mem is safe for concurrent use. Reads hold its read lock only briefly; a batch of additions locks it once.
package index
