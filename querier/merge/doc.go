// Package merge joins the series that several nodes sent into one set, and gives it the forms that Prometheus'
// libraries ask for.
//
//	sets, each in the order of series.Compare
//	   └─ Sets          k-way merge; the chunks of equal series in one list by start
//	        ├─ SampleIterator, NewSeriesSet       samples, for promql and for responses
//	        └─ ChunkIterator, NewChunkSeriesSet   chunks without overlap, for remote read and for blocks
//
// The same series may come from several sets, with chunks that overlap: from several replicas, or because late samples
// are stored beside earlier ones. chunk.NewIterator returns only one sample for each timestamp.
//
// Everything that the sets return stays valid until they are closed.
package merge
