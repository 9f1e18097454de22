package chunk

// Columnar reports whether all samples are floats without start timestamps and no two can have the same timestamp.
func Columnar(chunks []Chunk) bool {
	for i, c := range chunks {
		if c.Enc != XOR && c.Enc != Decimal || c.PackedStarts() || i > 0 && chunks[i-1].MaxT >= c.MinT {
			return false
		}
	}
	return true
}
