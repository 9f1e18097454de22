package ruler

import (
	"fmt"
	"hash/fnv"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/util/strutil"

	"github.com/barograph-db/barograph/ruler/rules"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// Link returns the path and the parameters of the page that shows the expression of an alert, and the alert with a LinkID.
func Link(expr, linkID string, allRegions bool) string {
	link := strutil.TableLinkForExpression(expr) + "&g0.alert=" + linkID
	if allRegions {
		link += "&g0.region=all"
	}
	return link
}

// LinkID identifies an alert in links, by its owner and its labels before relabelling. The labels themselves would make a link long,
// and reveal those that relabelling drops. Links outlive releases, so the result must not change.
func LinkID(owner string, ls labels.Labels) string {
	text := fields.AppendText(make([]byte, 0, 512), owner)
	ls.Range(func(l labels.Label) { text = fields.AppendText(fields.AppendText(text, l.Name), l.Value) })

	h := fnv.New64a()
	h.Write(text)
	return fmt.Sprintf("%016x", h.Sum64())
}

// readsAllRegions reports whether the link of a rule must query all regions. The results of global rules are only in this one.
func (r *Ruler) readsAllRegions(g *rules.Group, rule *rules.Rule) bool {
	global := r.GlobalQueryOf(g)
	return global != nil && len(rule.Inputs(global.Local)) == 0
}
