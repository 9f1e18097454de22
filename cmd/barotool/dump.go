package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/alecthomas/kingpin/v2"
	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/frame"
)

// dump is the command dump.
type dump struct {
	path     string
	format   string
	part     string
	selector string
	limit    int
	samples  bool
	index    bool

	fs      vfs.FS
	out     io.Writer
	frames  *frame.Decoder // for the files of the log in order
	damaged bool
}

func newDump(app *kingpin.Application) *dump {
	d := &dump{fs: readOnly{vfs.Default}, frames: frame.NewDecoder()}
	c := app.Command("dump", "Print the contents of a data directory, a write-ahead log (WAL) segment, a checkpoint, the list of pushed groups or the catalog of a snapshot. For a directory, list its "+
		"parts and WAL files, or print one part. The directory may be in use by a running node, but files that the node deletes in the meantime cause errors.")
	c.Arg("path", "A data directory, a .wal or .checkpoint file, or the file pushed-groups or catalog.").Required().StringVar(&d.path)
	c.Flag("format", "Output format: text, or json with one object per line.").Default("text").EnumVar(&d.format, "text", "json")
	c.Flag("part", "Print the rows of this part. Dump the directory to see the names of its parts.").PlaceHolder("PART").StringVar(&d.part)
	c.Flag("series", "Print the series of a part that match this selector, with their chunks.").PlaceHolder("SELECTOR").StringVar(&d.selector)
	c.Flag("limit", "Maximum number of series to print. 0 means no limit.").Default("100").IntVar(&d.limit)
	c.Flag("samples", "Also print the samples of a part's series, or of the WAL records.").BoolVar(&d.samples)
	c.Flag("index", "Print the index of a part.").BoolVar(&d.index)
	return d
}

func (d *dump) run() error {
	info, err := os.Stat(d.path)
	if err != nil {
		return err
	}
	switch ext := filepath.Ext(d.path); {
	case info.IsDir() && d.part != "":
		return d.dumpPart()
	case info.IsDir():
		return d.dumpDirectory()
	case ext == ".wal" || ext == ".checkpoint":
		return d.dumpWAL(d.path)
	case filepath.Base(d.path) == grouping.FileName:
		return d.dumpGroups(d.path)
	case filepath.Base(d.path) == catalog.FileName:
		return d.dumpCatalog(d.path)
	}
	return fmt.Errorf("%s is not a directory, a .wal or .checkpoint file, %s or %s", d.path, grouping.FileName, catalog.FileName)
}

// print writes a line: the text, or a JSON object with its type.
func (d *dump) print(kind string, v fmt.Stringer) error {
	if d.format == "text" {
		_, err := fmt.Fprintln(d.out, v)
		return err
	}
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("encode %s: %w", kind, err)
	}
	line := fmt.Sprintf(`{"type":%q,%s`, kind, b[1:])
	if len(b) == 2 {
		line = fmt.Sprintf(`{"type":%q}`, kind)
	}
	_, err = fmt.Fprintln(d.out, line)
	return err
}

// damage is data that can't be read.
type damage struct {
	Where string `json:"where"`
	What  string `json:"what"`
}

func (x damage) String() string { return fmt.Sprintf("damaged: %s: %s", x.Where, x.What) }

func (d *dump) printDamage(where string, err error) error {
	d.damaged = true
	return d.print("damage", damage{Where: where, What: strings.ReplaceAll(err.Error(), "\n", "; ")})
}

// matchers returns the selector's matchers. Without a selector there are none, and everything matches.
func (d *dump) matchers() ([]*labels.Matcher, error) {
	if d.selector == "" {
		return nil, nil
	}
	ms, err := parser.NewParser(parser.Options{}).ParseMetricSelector(d.selector)
	if err != nil {
		return nil, fmt.Errorf("--series: %w", err)
	}
	return ms, nil
}

// chunkLine describes a chunk, with its samples if requested.
type chunkLine struct {
	Encoding string `json:"encoding"`
	Samples  int    `json:"samples"`
	MinT     int64  `json:"mint"`
	MaxT     int64  `json:"maxt"`
	Bytes    int    `json:"bytes"`
	Shared   bool   `json:"shared_times,omitempty"`
	Open     bool   `json:"open,omitempty"`
	Points   []any  `json:"points,omitempty"` // [time, "value"]
}

func (c chunkLine) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "    %s, %d samples [%d, %d], %d bytes", c.Encoding, c.Samples, c.MinT, c.MaxT, c.Bytes)
	if c.Shared {
		b.WriteString(", times in common")
	}
	if c.Open {
		b.WriteString(", open")
	}
	for _, p := range c.Points {
		point := p.([2]any)
		fmt.Fprintf(&b, "\n      %d %s", point[0], point[1])
	}
	return b.String()
}

func (d *dump) describe(c chunk.Chunk, open bool) (chunkLine, error) {
	line := chunkLine{
		Encoding: c.Enc.String(), Samples: c.Samples, MinT: c.MinT, MaxT: c.MaxT, Bytes: len(c.Data),
		Shared: c.Times != nil, Open: open,
	}
	if !d.samples {
		return line, nil
	}
	it := chunk.NewIterator([]chunk.Chunk{c})
	for it.Next() != 0 {
		line.Points = append(line.Points, pointOf(it.Sample()))
	}
	return line, it.Err()
}
