//go:build !race

package textfile

import (
	"bytes"
	"errors"
	"io"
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

func inUTF16(t testing.TB, text string, order unicode.Endianness, mark unicode.BOMPolicy) []byte {
	b, err := unicode.UTF16(order, mark).NewEncoder().Bytes([]byte(text))
	require.NoError(t, err)
	return b
}

// saved returns text as different programs save it.
func saved(t testing.TB, text string) map[string][]byte {
	return map[string][]byte{
		"as it is":          []byte(text),
		"with a mark":       []byte("\ufeff" + text),
		"UTF-16":            inUTF16(t, text, unicode.LittleEndian, unicode.UseBOM),
		"big-endian UTF-16": inUTF16(t, text, unicode.BigEndian, unicode.UseBOM),
	}
}

func TestWhatIsNoTextNamesItsCause(t *testing.T) {
	const text = "a: 1\n"
	for _, c := range []struct {
		saved []byte
		want  string
	}{
		{inUTF16(t, text, unicode.LittleEndian, unicode.IgnoreBOM), "UTF-16 without a byte-order mark"},
		{inUTF16(t, text, unicode.BigEndian, unicode.IgnoreBOM), "UTF-16 without a byte-order mark"},
		{pack(t, []byte(text), Gzip), "compressed with gzip"},
		{pack(t, []byte(text), Zstd), "compressed with zstd"},
	} {
		_, err := Decode(c.saved)
		require.ErrorContains(t, err, c.want)

		path := filepath.Join(t.TempDir(), "file")
		require.NoError(t, os.WriteFile(path, c.saved, 0o600))
		_, err = Read(path, 100)
		require.ErrorContains(t, err, c.want)
		require.ErrorContains(t, err, path)
	}
}

func TestDecompress(t *testing.T) {
	const text = "some text that may be cut"
	read := func(b []byte) ([]byte, error) {
		plain, release, err := Decompress(bytes.NewReader(b))
		require.NoError(t, err)
		defer release()
		return io.ReadAll(plain)
	}
	for _, with := range []string{Gzip, Zstd} {
		b := pack(t, []byte(text), with)
		got, err := read(b)
		require.NoError(t, err, with)
		require.Equal(t, text, string(got), with)

		_, err = read(b[:len(b)-3])
		require.Error(t, err, with)
	}
}

func TestTextIsTheSameHoweverSaved(t *testing.T) {
	for _, text := range []string{"", "a", "ab", "up{a=\"ü\"} 1\r\nb 2\n", strings.Repeat("x{a=\"Grüße, 世界 🙂\"} 1\n", 10_000)} {
		for how, b := range saved(t, text) {
			if text == "" && strings.HasPrefix(how, "UTF-16") {
				continue // There is only a byte-order mark.
			}
			got, err := Decode(b)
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
		if text, err := Decode(b); err == nil {
			require.LessOrEqual(t, len(text), 2*len(b))
		}
	})
}
