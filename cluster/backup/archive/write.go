package archive

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/bundle"
)

// marker looks like a manifest to releases that only know the keys of version 1. It is {"version":2}, stored in a zstd frame.
const marker = "\x28\xb5\x2f\xfd\x20\x0d\x69\x00\x00" + `{"version":2}`

var markerHash = checksum([]byte(marker))[:hashDigits]

// refTo returns the reference to an object whose key has its checksum between a prefix and a suffix.
func refTo(prefix, suffix string, data []byte) Ref {
	r := Ref{SHA256: checksum(data), Size: int64(len(data))}
	r.Key = prefix + "-" + r.SHA256[:hashDigits] + suffix
	return r
}

func (a *Archive) put(ctx context.Context, prefix, suffix string, data []byte) (Ref, error) {
	r := refTo(prefix, suffix, data)
	if r.Size > maxObjectBytes {
		return Ref{}, fmt.Errorf("write %s: %w", a.Path(r.Key), bucket.ErrTooLarge)
	}
	return r, a.bucket.Put(ctx, a.Path(r.Key), data)
}

// encode encodes a manifest or a list.
func (a *Archive) encode(prefix string, document any) ([]byte, error) {
	text, err := json.Marshal(document)
	if err == nil && len(text) > maxDocumentBytes {
		err = bucket.ErrTooLarge
	}
	if err != nil {
		return nil, fmt.Errorf("write %s: %w", a.Path(prefix), err)
	}
	return encoder().EncodeAll(text, nil), nil
}

func (a *Archive) putDocument(ctx context.Context, prefix string, document any) (Ref, error) {
	data, err := a.encode(prefix, document)
	if err != nil {
		return Ref{}, err
	}
	return a.put(ctx, prefix, documentSuffix, data)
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
	d.List, err = a.putDocument(ctx, listsDir+"/"+formatTime(now), List{Version: listVersion, Segments: segments})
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

// PutManifest writes a manifest, after setting its version and cluster. It returns the entry and the size. announce may be nil.
// Otherwise it is called with the entry first, and nothing is written if it fails.
func (a *Archive) PutManifest(ctx context.Context, m *Manifest, announce func(Entry) error) (Entry, int64, error) {
	if m.Version, m.Cluster = manifestVersion, a.cluster; m.Number == 0 {
		m.Version = 1
	}
	prefix := m.keyPrefix()
	data, err := a.encode(prefix, m)
	if err != nil {
		return Entry{}, 0, err
	}
	r := refTo(prefix, documentSuffix, data)
	e, ok := ParseEntry(r.Key)
	if !ok {
		return Entry{}, 0, fmt.Errorf("write %s: the time or the number is out of range", a.Path(r.Key))
	}
	if announce != nil {
		if err := announce(e); err != nil {
			return Entry{}, 0, err
		}
	}
	return e, r.Size, a.bucket.Put(ctx, a.Path(r.Key), data)
}

// PutMarker must precede the first numbered manifest, with a time after that of all others. Release 0.3.0 ignores the keys of
// numbered manifests. The marker makes it refuse to restore an outdated backup, or to prune the objects of newer ones.
func (a *Archive) PutMarker(ctx context.Context, now int64) error {
	_, err := a.put(ctx, manifestsDir+"/"+formatTime(now)+"-"+incomplete, documentSuffix, []byte(marker))
	return err
}
