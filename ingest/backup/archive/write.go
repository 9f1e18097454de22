package archive

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/barograph-db/barograph/ingest/backup/bucket"
	"github.com/barograph-db/barograph/ingest/catalog"
	"github.com/barograph-db/barograph/storage/bundle"
)

// put writes an object under a key that has its checksum between a prefix and a suffix.
func (a *Archive) put(ctx context.Context, prefix, suffix string, data []byte) (Ref, error) {
	r := Ref{SHA256: checksum(data), Size: int64(len(data))}
	r.Key = prefix + "-" + r.SHA256[:hashDigits] + suffix
	if r.Size > maxObjectBytes {
		return Ref{}, fmt.Errorf("write %s: %w", a.Path(r.Key), bucket.ErrTooLarge)
	}
	return r, a.bucket.Put(ctx, a.Path(r.Key), data)
}

func (a *Archive) putDocument(ctx context.Context, prefix string, document any) (Ref, error) {
	text, err := json.Marshal(document)
	if err == nil && len(text) > maxDocumentBytes {
		err = bucket.ErrTooLarge
	}
	if err != nil {
		return Ref{}, fmt.Errorf("write %s: %w", a.Path(prefix), err)
	}
	return a.put(ctx, prefix, documentSuffix, encoder().EncodeAll(text, nil))
}

// PutBundle finishes a bundle, and writes it as a data object of the day that begins at day. now is the current time.
func (a *Archive) PutBundle(ctx context.Context, now, day int64, w *bundle.Writer) (o Object, err error) {
	o = Object{Range: Range(w.Span()), Series: w.Len(), Samples: w.Samples()}
	o.Ref, err = a.put(ctx, dayDir(day)+"/"+formatTime(now), ".bundle", w.Finish(nil))
	return o, err
}

// PutList writes the list of the day that begins at day. It must have at least one segment.
func (a *Archive) PutList(ctx context.Context, now, day int64, segments []Segment) (d Day, err error) {
	d = Summarize(day, segments)
	d.List, err = a.putDocument(ctx, listsDir+"/"+formatTime(now), List{Version: Version, Segments: segments})
	return d, err
}

// PutCatalog writes a catalog. If it equals the previous one, which may be zero, that is returned instead.
func (a *Archive) PutCatalog(ctx context.Context, now int64, c *catalog.Catalog, previous Ref) (Ref, error) {
	if err := c.Check(); err != nil {
		return Ref{}, err
	}
	data := c.Encode()
	if checksum(data) == previous.SHA256 {
		return previous, nil
	}
	return a.put(ctx, catalogsDir+"/"+formatTime(now), ".catalog", data)
}

// PutManifest writes a manifest, after setting its version and cluster. It returns the entry and the size.
func (a *Archive) PutManifest(ctx context.Context, m *Manifest) (Entry, int64, error) {
	m.Version, m.Cluster = Version, a.cluster
	state := incomplete
	if m.Complete {
		state = complete
	}
	r, err := a.putDocument(ctx, manifestsDir+"/"+formatTime(m.Time)+"-"+state, m)
	e, _ := ParseEntry(r.Key)
	return e, r.Size, err
}
