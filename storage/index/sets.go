package index

// sets has the label sets of series, as uvarint pair numbers. Each page of them is one piece of memory: a string for each
// set would double the memory and add work for the garbage collector.
type sets struct{ pages []*setPage }

const setsPerPage = 1024

type setPage struct {
	text []byte
	at   [setsPerPage]span
	dead int // unused bytes in text
}

// span is the range of a set in the text of its page.
type span struct{ from, to uint32 }

const spanBytes = 8

// get returns the set of a number, empty if there is none. It is valid until the next put.
func (s *sets) get(id uint32) []byte {
	if int(id/setsPerPage) >= len(s.pages) || s.pages[id/setsPerPage] == nil {
		return nil
	}
	p := s.pages[id/setsPerPage]
	at := p.at[id%setsPerPage]
	return p.text[at.from:at.to]
}

// put stores a copy of a set; an empty one removes it. Unused pages are not created.
func (s *sets) put(id uint32, set []byte) {
	for int(id/setsPerPage) >= len(s.pages) {
		s.pages = append(s.pages, nil)
	}
	p := s.pages[id/setsPerPage]
	if p == nil {
		p = &setPage{}
		s.pages[id/setsPerPage] = p
	}
	at := &p.at[id%setsPerPage]
	p.dead += int(at.to - at.from)
	*at = span{uint32(len(p.text)), uint32(len(p.text) + len(set))}
	p.text = append(p.text, set...)
	if full := id%setsPerPage == setsPerPage-1 && len(set) > 0; p.dead > len(p.text)/2 || full && cap(p.text) > len(p.text)*9/8 {
		p.tidy()
	}
}

// tidy removes unused bytes.
func (p *setPage) tidy() {
	text := make([]byte, 0, len(p.text)-p.dead)
	for i, at := range p.at {
		from := uint32(len(text))
		text = append(text, p.text[at.from:at.to]...)
		p.at[i] = span{from, uint32(len(text))}
	}
	p.text, p.dead = text, 0
}
