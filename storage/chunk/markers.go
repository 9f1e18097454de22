package chunk

import "slices"

// SplitMarkers separates native histograms from the stale markers that end them, which scrapers write as floats. Each marker gets a
// raw chunk of its own, even if it was downsampled. If the series has any other floats, or deltas, all its chunks are in rest.
func SplitMarkers(chunks []Chunk) (rest, markers []Chunk, err error) {
	isFloat := func(c Chunk) bool { return c.Enc.Float() }
	mayHaveValues := func(c Chunk) bool { return c.Summed() || c.Enc == Windows && !c.onlyMarkers() }
	if !slices.ContainsFunc(chunks, isFloat) || slices.ContainsFunc(chunks, mayHaveValues) {
		return chunks, nil, nil
	}

	for _, c := range chunks {
		if !isFloat(c) {
			rest = append(rest, c)
			continue
		}
		times, values, err := Decode(nil, nil, c)
		if err != nil {
			return nil, nil, err
		}
		for i, t := range times {
			if !isMark(values[i]) {
				return chunks, nil, nil
			}
			var a XORAppender
			a.Append(t, staleMark)
			markers = append(markers, a.Close())
		}
	}
	slices.SortFunc(markers, byMinT)
	return rest, markers, nil
}

// onlyMarkers reports whether all samples of a Windows chunk are stale markers. It reads only the header.
func (c Chunk) onlyMarkers() bool {
	_, _, b, err := c.split()
	if err != nil {
		return false
	}
	if _, ok := cutUvarint(&b); !ok || len(b) == 0 || b[0] != withMarks {
		return false
	}
	b = b[1:]
	markers, _ := cutUvarint(&b)
	return markers == uint64(c.Samples)
}
