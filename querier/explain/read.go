package explain

import "github.com/barograph-db/barograph/querier/plan"

// newRead returns a read of a plan, without its parts.
func newRead(p plan.Plan, what string, number int) *Read {
	return &Read{
		What: what, Selector: clip(p.Selectors()), Number: number,
		Start: Time(p.Mint), End: Time(p.Maxt), Epoch: p.Epoch, Parts: []*Part{},
	}
}

// list adds the parts of the plan.
func (r *Read) list(p plan.Plan) {
	for _, part := range p.Ordered() {
		var sources []Source
		for _, s := range part.Sources {
			sources = append(sources, Source{Node: s.Node.String(), Shards: plan.Shards(s.Shards), Start: Time(s.Mint), End: Time(s.Maxt)})
		}
		r.Parts = append(r.Parts, &Part{
			Node: part.Node.String(), Shards: plan.Shards(part.Shards), Start: Time(part.Mint), End: Time(part.Maxt),
			Merged: part.Merged, Sources: sources, Asks: []*Ask{},
		})
	}
}

func (r *Read) lacks(missing []plan.Missing) {
	for _, m := range missing {
		r.Missing = append(r.Missing, Missing{
			Shards: plan.Shards(m.Shards), Start: Time(m.Mint), End: Time(m.Maxt), Why: clip(m.Why),
		})
	}
}
