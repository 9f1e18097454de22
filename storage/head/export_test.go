package head

// CountMemory visits all series, and returns what Memory.Open and Memory.Costs must be.
func (h *Head) CountMemory() (open, costs int64) {
	h.eachPage(func(p *page) []*spillFile {
		for j := range uint32(pageSeries) {
			open, costs = open+p.openBytes(j), costs+int64(p.cost(j))
		}
		return nil
	})
	return open, costs
}
