//go:build !race

package textfile

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

func pack(t testing.TB, text []byte, with string) []byte {
	var out bytes.Buffer
	var w io.WriteCloser = gzip.NewWriter(&out)
	if with == Zstd {
		var err error
		w, err = zstd.NewWriter(&out)
		require.NoError(t, err)
	}
	_, err := w.Write(text)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	return out.Bytes()
}

// saved returns text as different programs save it.
func saved(t testing.TB, text string) map[string][]byte {
	utf16 := func(order unicode.Endianness, mark unicode.BOMPolicy) []byte {
		b, err := unicode.UTF16(order, mark).NewEncoder().Bytes([]byte(text))
		require.NoError(t, err)
		return b
	}
	out := map[string][]byte{
		"as it is":             []byte(text),
		"with a mark":          []byte("\ufeff" + text),
		"UTF-16":               utf16(unicode.LittleEndian, unicode.UseBOM),
		"UTF-16 of big endian": utf16(unicode.BigEndian, unicode.UseBOM),
		"UTF-16, no mark":      utf16(unicode.LittleEndian, unicode.IgnoreBOM),
		"the other, no mark":   utf16(unicode.BigEndian, unicode.IgnoreBOM),
	}
	for name, b := range maps.Clone(out) {
		out[name+" in gzip"], out[name+" in zstd"] = pack(t, b, Gzip), pack(t, b, Zstd)
	}
	return out
}

func TestTextIsTheSameHoweverSaved(t *testing.T) {
	for _, text := range []string{"", "a", "ab", "up{a=\"ü\"} 1\r\nb 2\n", strings.Repeat("x{a=\"Grüße, 世界 🙂\"} 1\n", 10_000)} {
		for how, b := range saved(t, text) {
			if text == "" && strings.HasPrefix(how, "UTF-16") {
				continue // There is only a byte-order mark.
			}
			got, err := Decode(b, int64(len(text)))
			require.NoError(t, err, how)
			require.Equal(t, text, string(got), how)

			path := filepath.Join(t.TempDir(), "file")
			require.NoError(t, os.WriteFile(path, b, 0o600))
			got, err = Read(path, int64(len(text)))
			require.NoError(t, err, how)
			require.Equal(t, text, string(got), how)
			if text != "" {
				_, err = Read(path, int64(len(text)-1))
				require.ErrorContains(t, err, "the file has more than", how)
			}
		}
	}
}

func TestNewReaderInSmallPieces(t *testing.T) {
	text := strings.Repeat("x{a=\"ü\"} 1\n", 1000)
	for how, b := range saved(t, text) {
		if strings.Contains(how, " in ") {
			continue
		}
		got, err := io.ReadAll(iotest.OneByteReader(NewReader(iotest.HalfReader(bytes.NewReader(b)))))
		require.NoError(t, err, how)
		require.Equal(t, text, string(got), how)
	}
}

// once returns its error only once, like decoders that continue with the rest.
type once struct{ err error }

func (o *once) Read([]byte) (int, error) {
	err := o.err
	o.err = io.EOF
	return 0, err
}

func TestErrorsStay(t *testing.T) {
	broken := errors.New("broken")
	r := NewReader(&once{broken})
	for range 3 {
		_, err := r.Read(make([]byte, 100))
		require.ErrorIs(t, err, broken)
	}
	for _, with := range []string{Gzip, Zstd} {
		b := pack(t, []byte("some text that is cut"), with)
		_, err := Decode(b[:len(b)-3], 100)
		require.Error(t, err, with)
	}
	_, err := Read("", 100)
	require.ErrorContains(t, err, "the file name is empty")
	_, err = Read(filepath.Join(t.TempDir(), "none"), 100)
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestOpenStandardInput(t *testing.T) {
	for _, name := range []string{"-", "/dev/stdin"} {
		f, err := Open(name)
		require.NoError(t, err)
		require.Equal(t, os.Stdin, f)
	}
}

func FuzzDecode(f *testing.F) {
	for _, b := range saved(f, "a 1\n") {
		f.Add(b)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		if text, err := Decode(b, 1<<16); err == nil {
			require.LessOrEqual(t, len(text), 1<<16)
		}
	})
}
