//go:build !race

package exposition

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"google.golang.org/protobuf/encoding/protodelim"

	"github.com/barograph-db/barograph/ingest"
)

// FuzzRead reads two texts in a row: with a Reader that compares them, and with one that only uses Prometheus' parsers.
func FuzzRead(f *testing.F) {
	types := []string{text0, open1, proto1}
	for seed := range uint64(20) {
		s := &source{rng: rand.New(rand.NewPCG(seed, 11)), open: seed%2 == 1, faults: true}
		for range 2 {
			s.families = append(s.families, s.family())
		}
		f.Add([]byte(s.text()), []byte(s.text()), uint8(seed%2))
		var b bytes.Buffer
		if _, err := protodelim.MarshalTo(&b, (&protoSource{source: s}).protoFamily()); err != nil {
			f.Fatal(err)
		}
		f.Add(b.Bytes(), b.Bytes(), uint8(2))
	}
	f.Fuzz(func(t *testing.T, first, second []byte, kind uint8) {
		h := ingest.NewHasher()
		fast, plain := NewReader(h, &Rules{ShareLabels: true}), NewReader(h, &Rules{})
		plain.plain = true
		contentType := types[int(kind)%len(types)]
		for _, body := range [][]byte{first, first, second} {
			got, err := fast.Read(body, contentType)
			want, wantErr := plain.Read(body, contentType)
			if contentType == proto1 { // Prometheus' parser skips some exemplars of native histograms.
				got.Exemplars, want.Exemplars = nil, nil
			}
			require.Equal(t, want.print(wantErr), got.print(err))
		}
	})
}
