package migrate

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/barograph-db/barograph/cmd/barograph/migrate/export"
	"github.com/barograph-db/barograph/storage/base/textfile"
)

// InputKind is what the arguments of import name.
type InputKind int

// The kinds of input.
const (
	FileInput InputKind = iota
	DirInput
	URLInput
)

const importVictoria = "import from the running VictoriaMetrics instead: barograph import http://HOST:8428"

var (
	// jsonStart matches an object's first key. In the text format, no colon follows a quoted name.
	jsonStart     = regexp.MustCompile(`^[\s\[]*\{\s*"[^"\\]*"\s*:`)
	victoriaStart = regexp.MustCompile(`^\{"metric":\{`)
	htmlStart     = regexp.MustCompile(`(?i)^\s*<(!doctype html|html)`)
	hostAndPort   = regexp.MustCompile(`^[\w.-]+:\d+(/.*)?$`)
)

// KindOfInput tells what the arguments of import name. If they cannot be imported, the error says what they seem to be.
func KindOfInput(paths []string) (InputKind, error) {
	if len(paths) > 1 && slices.ContainsFunc(paths, func(path string) bool { return strings.Contains(path, "://") }) {
		return URLInput, errors.New("a URL must be the only argument; the server to import into goes in --url")
	}
	for _, path := range paths {
		info, err := os.Stat(path)
		isURL := err != nil && strings.Contains(path, "://")
		switch {
		case err == nil && info.IsDir():
			if err := checkDirectory(path); err != nil {
				return DirInput, err
			}
		case isURL && !strings.HasPrefix(path, "http://") && !strings.HasPrefix(path, "https://"):
			return URLInput, errors.New("a URL must be that of a running server, with http or https; copy a Thanos or Mimir bucket to a directory " +
				"and import that, or use barograph restore for a backup")
		case isURL:
			return URLInput, nil
		case err != nil && hostAndPort.MatchString(path):
			return URLInput, fmt.Errorf("there is no such file; if it is a server, write http://%s", path)
		case len(paths) == 1:
			return FileInput, nil
		case err != nil:
			return FileInput, err
		default:
			return FileInput, fmt.Errorf("%s is not a directory; files are imported one at a time", path)
		}
	}
	return DirInput, nil
}

// checkDirectory rejects an unfinished export, and the data directory of VictoriaMetrics or a snapshot of one.
func checkDirectory(path string) error {
	if export.Unfinished(path) {
		return fmt.Errorf("the export in %s is unfinished; run barograph export again, or name the blocks in it to import them all the same", path)
	}
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(path, name))
		return err == nil
	}
	if (has("indexdb") && has("data") || has("small") && has("big")) && !has("store") && !has("wal") {
		return fmt.Errorf("%s seems to have the data of VictoriaMetrics, which only that can read; %s", path, importVictoria)
	}
	return nil
}

// CheckFileStart rejects a file that is evidently no text with samples. It does not consume anything.
func CheckFileStart(file *bufio.Reader) error {
	const tarMagicOffset, sniffed = 257, 512
	raw, _ := file.Peek(file.Size()) // The upload meets any error again.
	text, closeText, err := textfile.Decompress(bytes.NewReader(raw))
	if err != nil {
		return nil //nolint:nilerr // The server reports it.
	}
	defer closeText()
	head, _ := io.ReadAll(io.LimitReader(textfile.NewReader(text), sniffed))

	switch {
	case victoriaStart.Match(head):
		return errors.New("the file seems to be a JSON export of VictoriaMetrics; " + importVictoria)
	case jsonStart.Match(head):
		return errors.New("the file is JSON; export the samples in Prometheus' text format or as OpenMetrics, or give the URL of their server")
	case htmlStart.Match(head):
		return errors.New("the file is a web page, such as a login form; download it again, or give the URL of the server")
	case bytes.HasPrefix(head, []byte("PK\x03\x04")), len(head) > tarMagicOffset && bytes.HasPrefix(head[tarMagicOffset:], []byte("ustar")) && head[tarMagicOffset-1] == 0:
		return errors.New("the file is an archive; unpack it, and import the directory or the files in it")
	case bytes.HasPrefix(head, []byte("\xba\xaa\xd7\x00")), bytes.HasPrefix(head, []byte("\x85\xbd\x40\xdd")):
		return errors.New("the file is a part of a Prometheus block; import the directory that has the blocks")
	case bytes.HasPrefix(head, []byte{0, 0, 0, 0}), bytes.HasPrefix(head, []byte{0, 0, 1}), bytes.HasPrefix(head, []byte{0, 0, 3}):
		return errors.New("the file is binary, perhaps a native export of VictoriaMetrics; if so, " + importVictoria)
	}
	return textfile.Check(head)
}
