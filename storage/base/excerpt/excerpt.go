package excerpt

import "unicode/utf8"

// Text is a string or its bytes. Only those bytes are copied that are kept.
type Text interface{ string | []byte }

// Head keeps at most the first limit bytes of a text.
func Head[T Text](text T, limit int, marker string) string { return Ends(text, limit, 0, marker) }

// Tail keeps at most the last limit bytes of a text.
func Tail[T Text](text T, limit int, marker string) string { return Ends(text, 0, limit, marker) }

// Ends keeps at most the first head bytes and the last tail bytes of a text.
func Ends[T Text](text T, head, tail int, marker string) string {
	if len(text) <= head+tail {
		return string(text)
	}

	headEnd, _ := boundaries(text, head)
	_, tailStart := boundaries(text, len(text)-tail)
	return string(text[:headEnd]) + marker + string(text[tailStart:])
}

// Within is like Head, but the limit includes the marker, which must fit it.
func Within(text string, limit int, marker string) string {
	if len(text) <= limit {
		return text
	}
	return Head(text, limit-len(marker), marker)
}

// HeadRunes keeps the first limit characters of a text.
func HeadRunes(text string, limit int, marker string) string {
	return EndsRunes(text, limit, 0, marker)
}

// EndsRunes keeps the first head characters and the last tail characters of a text.
func EndsRunes(text string, head, tail int, marker string) string {
	var headBytes, tailBytes int
	for range head {
		_, size := utf8.DecodeRuneInString(text[headBytes:])
		headBytes += size
	}
	for range tail {
		_, size := utf8.DecodeLastRuneInString(text[:len(text)-tailBytes])
		tailBytes += size
	}
	return Ends(text, headBytes, tailBytes, marker)
}

// boundaries returns the nearest positions between two characters before and after an offset. Both equal the offset unless that
// is inside a character.
func boundaries[T Text](text T, offset int) (before, after int) {
	// A character that spans the offset begins in one of the three bytes before it.
	for start := max(0, offset-utf8.UTFMax+1); start < offset; start++ {
		candidate := text[start:min(len(text), start+utf8.UTFMax)]
		_, size := utf8.DecodeRuneInString(string(candidate))
		if start+size > offset {
			return start, start + size
		}
	}
	return offset, offset
}
