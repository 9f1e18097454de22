package ruler

import (
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/barograph-db/barograph/ruler/rules"
)

// Link returns the path and the parameters of the page that shows the expression of an alert.
func Link(expr string, allRegions bool) string {
	link := strutil.TableLinkForExpression(expr)
	if allRegions {
		link += "&g0.region=all"
	}
	return link
}

// readsAllRegions reports whether the link of a rule must query all regions. The results of global rules are only in this one.
func (r *Ruler) readsAllRegions(g *rules.Group, rule *rules.Rule) bool {
	global := r.GlobalQueryOf(g)
	return global != nil && len(rule.Inputs(global.Local)) == 0
}
