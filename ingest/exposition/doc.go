// Package exposition converts the metrics that targets expose and clients push into batches of samples.
//
//	text of a target ─► Reader ─► Samples (columns) ─► Batch ─► ingest.Appender
//	                      ▲
//	                    Rules: relabelling and limits
//
// A Reader belongs to one source and reads each of its texts. It remembers the series of each piece of text. So it
// parses and relabels the labels of a series only once. The result depends only on the text and the Rules, never on
// previous texts.
//
// A Reader keeps the labels of its source once. Of the previous text it has only the comments, and a hash of each series'
// text. With Rules.ShareLabels its series also share their labels, in a table that other goroutines may read. A Series has
// its labels for as long as anybody refers to it, whatever the Reader has read since.
//
// Many sources send few samples each, and always the same series. For them a Scanner and a Column replace the Reader.
// The Scanner reads the values of a text in which only the values have changed, and the Column represents the text's
// series in a Batch.
//
// The behaviour is that of Prometheus' scrape package. A syntax error, an exceeded limit or an invalid name rejects the
// whole text. If a series occurs twice, the first sample counts. A Reader estimates its memory while it reads, and
// stops at a limit (SetLimit).
//
// A Reader and a Batch may be used by one goroutine each, except for Reader.Metadata. The key and the labels of a Series
// never change, and it may be shared.
package exposition
