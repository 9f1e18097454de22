package fields

import (
	"encoding/binary"
	"errors"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

var errKind = errors.New("no greeting")

func encoded() []byte {
	b := []byte{7, 'x'}
	b = binary.AppendUvarint(b, 300)
	b = binary.AppendVarint(b, math.MinInt64)
	b = binary.LittleEndian.AppendUint32(b, 4)
	b = binary.LittleEndian.AppendUint64(b, math.Float64bits(-0.5))
	b = AppendText(b, "hello")
	return append(b, 2, 'a', 'b')
}

// read reads the values that encoded has written.
func read(r *Reader) {
	r.Version(7)
	r.Byte()
	r.UpTo(300)
	r.Varint()
	r.Uint32()
	r.Float()
	r.Text()
	for range r.Count(1) {
		r.Byte()
	}
}

func TestFields(t *testing.T) {
	r := Of(encoded(), errKind)
	r.Version(7)
	require.Equal(t, byte('x'), r.Byte())
	require.Equal(t, uint64(300), r.UpTo(300))
	require.Equal(t, int64(math.MinInt64), r.Varint())
	require.Equal(t, uint32(4), r.Uint32())
	require.Equal(t, -0.5, r.Float())
	require.Equal(t, "hello", string(r.Text()))
	require.Equal(t, 2, r.Count(1))
	require.EqualError(t, r.End(), "no greeting: 2 bytes too many")
	require.ErrorIs(t, r.Err(), errKind)
}

func TestCutShort(t *testing.T) {
	all := encoded()
	for n := range all {
		r := Of(all[:n], errKind)
		read(&r)
		require.Error(t, r.End(), n)
		require.ErrorIs(t, r.Err(), errKind)
		require.Empty(t, r.Rest)
		require.Zero(t, r.Byte())
	}
	r := Reader{Rest: all}
	read(&r)
	require.NoError(t, r.End())
}

func TestFirstErrorStays(t *testing.T) {
	for want, do := range map[string]func(*Reader){
		"no greeting: unknown version 5, not 1":      func(r *Reader) { r.Version(1) },
		"no greeting: 5 is above the limit of 4":     func(r *Reader) { r.UpTo(4) },
		"no greeting: 5 items cannot fit in 2 bytes": func(r *Reader) { r.Count(1) },
		"no greeting: cut short":                     func(r *Reader) { r.Text() },
		"out of memory":                              func(r *Reader) { r.Fail(errors.New("out of memory")) },
	} {
		r := Of([]byte{5, 1, 1}, errKind)
		do(&r)
		r.Fail(errKind)
		r.Uint64()
		require.EqualError(t, r.End(), want)
	}
}

func FuzzReader(f *testing.F) {
	f.Add(encoded())
	f.Fuzz(func(t *testing.T, b []byte) {
		r := Of(b, errKind)
		read(&r)
		if r.End() != nil {
			require.ErrorIs(t, r.Err(), errKind)
			require.Empty(t, r.Rest)
		}
	})
}
