package wire

import (
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

// Unpacker reads the records of a session.
type Unpacker struct {
	records uint64
	decoder *frame.Decoder
	frame   frame.Frame
	labels  []series.Labels // by number
}

// NewUnpacker begins a session.
func NewUnpacker() *Unpacker { return &Unpacker{decoder: frame.NewDecoder()} }

// Records returns how many records were read.
func (u *Unpacker) Records() uint64 { return u.records }

// Labels returns the labels of all series of the session, by the index of their references.
func (u *Unpacker) Labels() []series.Labels { return u.labels }

// Unpack returns the samples of a record. All their references have labels. The frame is valid until the next call. After
// an error the session can't go on.
func (u *Unpacker) Unpack(record []byte) (*frame.Frame, error) {
	f := &u.frame
	if err := u.decoder.Decode(f, record); err != nil {
		return nil, err
	}
	bytes := 0
	for _, def := range f.Series {
		bytes += len(def.Labels)
	}
	text := make([]byte, 0, bytes)
	for _, def := range f.Series {
		if err := def.Labels.Validate(); err != nil {
			return nil, malformed("%v", err)
		}
		if def.Ref != ref(uint32(len(u.labels))) {
			return nil, malformed("series %d is number %d", def.Ref.Index(), len(u.labels))
		}
		from := len(text)
		text = append(text, def.Labels...)
		u.labels = append(u.labels, text[from:len(text):len(text)])
	}
	known := ref(uint32(len(u.labels)))
	for _, r := range f.Refs {
		if r.Generation() != 1 || r >= known {
			return nil, malformed("a sample of an unknown series")
		}
	}
	for i := range f.Histograms {
		if r := f.Histograms[i].Ref; r.Generation() != 1 || r >= known {
			return nil, malformed("a histogram of an unknown series")
		}
	}
	for i := range f.Exemplars {
		if r := f.Exemplars[i].Ref; r.Generation() != 1 || r >= known {
			return nil, malformed("an exemplar of an unknown series")
		}
	}
	u.records++
	return f, nil
}
