//go:build !race

package promdata

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"testing"

	"github.com/klauspost/compress/snappy"
	"github.com/stretchr/testify/require"
)

func fragment(kind byte, text string) []byte {
	b := binary.BigEndian.AppendUint16([]byte{kind}, uint16(len(text)))
	return append(binary.BigEndian.AppendUint32(b, crc32.Checksum([]byte(text), castagnoli)), text...)
}

func FuzzRecords(f *testing.F) {
	f.Add(fragment(whole, "a"))
	f.Add(append(fragment(first|bySnappy, ""), fragment(last|bySnappy, string(snappy.Encode(nil, []byte("text"))))...))
	f.Add(fragment(whole|byZstd, "\x28\xb5\x2f\xfd\x04\x00\x09\x00\x00a\x00\x00\x00\x00"))
	f.Fuzz(func(_ *testing.T, segment []byte) {
		h := newHead(&Dir{}, Options{Lost: func(error) {}, BufferBytes: 1 << 30})
		_ = records(bytes.NewReader(segment), h.record)
	})
}

func TestRecordsOutOfOrder(t *testing.T) {
	for name, fragments := range map[string][]byte{
		"ends what did not begin":    fragment(last, "a"),
		"begins twice":               append(fragment(first, "a"), fragment(first, "b")...),
		"begins within another":      append(fragment(first, "a"), fragment(whole, "b")...),
		"is of no kind that we know": fragment(5, "a"),
	} {
		err := records(bytes.NewReader(fragments), func([]byte) error { return nil })
		require.ErrorContains(t, err, "out of order", name)
	}
	err := records(bytes.NewReader(fragment(first, "a")), func([]byte) error { return nil })
	require.ErrorIs(t, err, errTorn)
}
