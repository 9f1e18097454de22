//go:build !race

package chunk

import "testing"

// BenchmarkOpenRead reads open chunks as queries of the newest samples do, on this node and for others.
func BenchmarkOpenRead(b *testing.B) {
	for _, h := range benchHabits {
		ts, vs := benchColumns(h.make)
		var o Open
		for i := range ts[:MaxSamples/2] {
			o.Append(ts[i], vs[i])
		}
		for _, raw := range []bool{true, false} {
			name := h.name + "/snapshot"
			if raw {
				name = h.name + "/raw"
			}
			b.Run(name, func(b *testing.B) {
				var dst []byte
				for b.Loop() {
					var c Chunk
					c, dst = o.SnapshotFrom(dst[:0], 0, raw)
					ts, vs, _ = Decode(ts[:0], vs[:0], c)
				}
				b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N*o.Len()), "ns/sample")
			})
		}
	}
}
