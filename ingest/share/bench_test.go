package share

import (
	"fmt"
	"testing"
	"time"
)

// BenchmarkHas measures Has, which is called before each scrape.
func BenchmarkHas(b *testing.B) {
	for _, n := range []int{3, 10, 100, 1000} {
		for name, weight := range map[string]func(int) uint32{
			"alike": func(int) uint32 { return 1 }, "weighted": func(i int) uint32 { return uint32(1 + i%3) },
		} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				b.ReportAllocs()
				var nodes []Node
				for i := range n {
					nodes = append(nodes, Node{ID: id(i + 1), Weight: weight(i)})
				}
				now := time.Now()
				s := New(nodes[0].ID).With(nodes, now)
				for key := uint64(0); b.Loop(); key++ {
					s.Has(key*0x9e3779b97f4a7c15, now)
				}
			})
		}
	}
}
