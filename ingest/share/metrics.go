package share

import (
	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promauto"

	"github.com/barograph-db/barograph/ingest/share/lists"
)

type metrics struct{ scrape, push, differ prometheus.Gauge }

func newMetrics(reg prometheus.Registerer, pushed *lists.State) *metrics {
	f := promauto.With(reg)
	nodes := f.NewGaugeVec(prometheus.GaugeOpts{
		Name: "barograph_share_nodes",
		Help: "Nodes that share the scraping of targets (scrape) and the storing of pushed groups (push), as seen by this node.",
	}, []string{"work"})
	f.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "barograph_share_lists_bytes",
		Help: "Size of the replicated series lists of pushed groups. At 32 MiB no more series are accepted.",
	}, func() float64 {
		_, bytes, _ := pushed.Size()
		return float64(bytes)
	})
	return &metrics{
		scrape: nodes.WithLabelValues("scrape"), push: nodes.WithLabelValues("push"),
		differ: f.NewGauge(prometheus.GaugeOpts{
			Name: "barograph_share_differing_nodes",
			Help: "Nodes whose scrape jobs or targets have differed from this node's for 5 minutes. Targets unknown to the node that should scrape " +
				"them are not scraped.",
		}),
	}
}
