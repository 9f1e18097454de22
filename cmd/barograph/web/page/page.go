package page

import (
	"bytes"
	"crypto/sha256"
	"embed"
	"encoding/hex"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/klauspost/compress/gzip"
)

//go:embed built
var built embed.FS

// Addresses are the addresses of the page, as patterns of http.ServeMux.
var Addresses = slices.Concat([]string{"/{$}"}, views, grafanaAddresses)

// views are the paths of Prometheus' pages, old and new, and of Barograph's own. The script chooses the view by the path (src/pages.ts).
var views = []string{
	"/graph", "/query", "/alerts", "/rules", "/targets", "/service-discovery", "/alertmanager-discovery", "/problems", "/cluster",
	"/explore", "/tsdb-status", "/queries", "/config", "/flags", "/status", "/overview", "/dashboards", "/backtest", "/pushed-groups",
	"/replication", "/notifications", "/silences", "/routing",
}

// Files is the pattern for the page's other files.
const Files = "/page/"

// Handler serves the page at all Addresses, and its files below Files.
func Handler() (http.Handler, error) {
	files := map[string]file{}
	err := fs.WalkDir(built, "built", func(name string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := built.ReadFile(name)
		sum := sha256.Sum256(text)
		read := sync.OnceValue(func() []byte {
			text, _ := built.ReadFile(name) // It has been read before.
			return text
		})
		files[strings.TrimPrefix(name, "built")] = file{
			text:   read,
			zipped: sync.OnceValue(func() []byte { return zip(read()) }),
			tag:    `W/"` + hex.EncodeToString(sum[:12]) + `"`,
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.PathValue("uid") != "" {
			redirectToDashboard(w, r)
			return
		}

		name := "/index.html"
		if strings.HasPrefix(r.URL.Path, Files) {
			name = r.URL.Path
		}
		f, ok := files[name]
		if !ok {
			http.NotFound(w, r)
			return
		}
		// Browsers then send the tag with each request, and show the new page directly after an upgrade.
		w.Header().Set("Cache-Control", "no-cache")
		w.Header().Set("ETag", f.tag)
		w.Header().Set("Vary", "Accept-Encoding")
		text := f.text()
		if acceptsGzip(r.Header.Get("Accept-Encoding")) {
			w.Header().Set("Content-Encoding", "gzip")
			text = f.zipped()
		}
		http.ServeContent(w, r, name, time.Time{}, bytes.NewReader(text))
	}), nil
}

// file is one of the page's files. It is copied to memory and compressed at the first request. The tag is weak, since the
// file is sent with and without compression.
type file struct {
	text   func() []byte
	zipped func() []byte
	tag    string
}

func zip(text []byte) []byte {
	var b bytes.Buffer
	w, _ := gzip.NewWriterLevel(&b, gzip.BestCompression) // The level is valid.
	if _, err := w.Write(text); err != nil {
		panic(err) // A buffer never returns an error.
	}
	if err := w.Close(); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// acceptsGzip parses the header Accept-Encoding, such as "br, gzip;q=0.5". A weight of zero means that gzip is not
// accepted.
func acceptsGzip(header string) bool {
	for part := range strings.SplitSeq(header, ",") {
		name, weight, weighed := strings.Cut(part, ";")
		if strings.EqualFold(strings.TrimSpace(name), "gzip") {
			return !weighed || strings.Trim(weight, " q=0.") != ""
		}
	}
	return false
}
