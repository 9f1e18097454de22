package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/klauspost/compress/zstd"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/base/zstdpool"
	"github.com/barograph-db/barograph/storage/bundle"
	"github.com/barograph-db/barograph/storage/chunk"
)

// The newest versions of the documents.
const (
	manifestVersion = 2
	listVersion     = 1
)

const (
	// maxObjectBytes is the maximum size of any object. Only a catalog can be that large.
	maxObjectBytes = catalog.MaxBytes
	// maxDocumentBytes is the maximum size of a manifest or a list, before compression.
	maxDocumentBytes = 64 << 20
)

var (
	// ErrCorrupt marks an object that does not match its checksum, or can't be decoded.
	ErrCorrupt = errors.New("the object is corrupt")
	// ErrNewer marks a document that a later release has written.
	ErrNewer = errors.New("it was written by a newer release of Barograph")
)

// IsLost reports whether an error means that an object is missing, corrupt or archived, so that retrying is pointless.
func IsLost(err error) bool {
	return errors.Is(err, ErrCorrupt) || errors.Is(err, bucket.ErrNotFound) || errors.Is(err, bucket.ErrArchived)
}

var (
	encoder = zstdpool.Encoder(zstd.WithEncoderLevel(zstd.SpeedDefault), zstd.WithEncoderConcurrency(1))
	decoder = zstdpool.Decoder(maxDocumentBytes)
)

// Archive has the backups of one cluster.
type Archive struct {
	bucket  bucket.Bucket
	cluster string
}

// New returns the archive of a cluster in a bucket. It does no I/O.
func New(b bucket.Bucket, cluster string) *Archive { return &Archive{bucket: b, cluster: cluster} }

// Clusters returns the names of the directories that may be archives. One without manifests is not.
func Clusters(ctx context.Context, b bucket.Bucket) ([]string, error) { return b.Dirs(ctx, "") }

// Cluster returns the ID of the cluster.
func (a *Archive) Cluster() string { return a.cluster }

// Path returns the key in the bucket for a key of the archive.
func (a *Archive) Path(key string) string { return a.cluster + "/" + key }

// list calls visit with each key in a directory.
func (a *Archive) list(ctx context.Context, dir string, visit func(key string)) error {
	for key, err := range a.bucket.List(ctx, a.Path(dir+"/")) {
		if err != nil {
			return err
		}
		visit(strings.TrimPrefix(key, a.Path("")))
	}
	return nil
}

// Manifests lists the manifests.
func (a *Archive) Manifests(ctx context.Context) (all History, err error) {
	err = a.list(ctx, manifestsDir, func(key string) {
		if e, ok := ParseEntry(key); ok && e.hash != markerHash {
			all = append(all, e)
		}
	})
	slices.SortFunc(all, Entry.Compare)
	return all, err
}

// Keys returns the keys of all objects other than manifests.
func (a *Archive) Keys(ctx context.Context) (map[string]bool, error) {
	keys := map[string]bool{}
	for _, dir := range []string{catalogsDir, listsDir, dataDir} {
		if err := a.list(ctx, dir, func(key string) { keys[key] = true }); err != nil {
			return nil, err
		}
	}
	return keys, nil
}

// Has reports whether an object exists. Unlike a listing, which may lag, it finds one that has just been written.
func (a *Archive) Has(ctx context.Context, key string) (bool, error) {
	const noBytes = 0 // The response is enough.
	_, err := a.bucket.Get(ctx, a.Path(key), noBytes)
	switch {
	case errors.Is(err, bucket.ErrNotFound):
		return false, nil
	case err == nil, errors.Is(err, bucket.ErrTooLarge), errors.Is(err, bucket.ErrArchived):
		return true, nil
	}
	return false, err
}

func checksum(data []byte) string {
	sum := sha256.Sum256(data)
	return hex.EncodeToString(sum[:])
}

func (a *Archive) corrupt(key string, cause error) error {
	return fmt.Errorf("%s: %w: %w", a.Path(key), ErrCorrupt, cause)
}

var errChecksum = errors.New("its SHA-256 checksum is wrong")

// get reads an object whose checksum begins with hash.
func (a *Archive) get(ctx context.Context, key, hash string, maxBytes int64) ([]byte, error) {
	data, err := a.bucket.Get(ctx, a.Path(key), maxBytes)
	switch {
	case errors.Is(err, bucket.ErrTooLarge):
		return nil, a.corrupt(key, bucket.ErrTooLarge)
	case err != nil:
		return nil, err
	case len(hash) < hashDigits || !strings.HasPrefix(checksum(data), hash):
		return nil, a.corrupt(key, errChecksum)
	}
	return data, nil
}

// Get reads an object, and verifies its checksum.
func (a *Archive) Get(ctx context.Context, r Ref) ([]byte, error) {
	return a.get(ctx, r.Key, r.SHA256, min(r.Size, maxObjectBytes))
}

// decode decodes a manifest or a list, up to some version.
func (a *Archive) decode(key string, data []byte, version int, document any) error {
	text, err := decoder().DecodeAll(data, nil)
	var head struct{ Version int }
	if err == nil {
		err = json.Unmarshal(text, &head)
	}
	if err == nil && head.Version > version {
		return fmt.Errorf("%s: %w (format version %d)", a.Path(key), ErrNewer, head.Version)
	}
	if err == nil {
		err = json.Unmarshal(text, document)
	}
	if err != nil {
		return a.corrupt(key, err)
	}
	return nil
}

// Manifest reads a manifest.
func (a *Archive) Manifest(ctx context.Context, e Entry) (*Manifest, error) {
	data, err := a.get(ctx, e.Key, e.hash, maxDocumentBytes)
	if err != nil {
		return nil, err
	}
	m := &Manifest{}
	if err := a.decode(e.Key, data, manifestVersion, m); err != nil {
		return nil, err
	}
	if m.Number != e.Number {
		return nil, a.corrupt(e.Key, errors.New("its key has another number"))
	}
	return m, nil
}

// Branches returns the branches of a history, without the manifests that the newest readable one of each lists as foreign.
func (a *Archive) Branches(ctx context.Context, h History) ([]Branch, error) {
	branches := h.Branches()
	for i, b := range branches {
		foreign, err := a.foreign(ctx, b.History)
		if err != nil {
			return nil, err
		}
		branches[i].History = h.Line(b.Last(), foreign...)
	}
	return branches, nil
}

// foreign returns the field Foreign of the newest readable manifest of a line.
func (a *Archive) foreign(ctx context.Context, line History) ([]string, error) {
	for _, e := range slices.Backward(line) {
		switch m, err := a.Manifest(ctx, e); {
		case err == nil:
			return m.Foreign, nil
		case !IsLost(err) && !errors.Is(err, ErrNewer):
			return nil, err
		}
	}
	return nil, nil
}

// Segments reads the list of a day.
func (a *Archive) Segments(ctx context.Context, d Day) ([]Segment, error) {
	data, err := a.Get(ctx, d.List)
	if err != nil {
		return nil, err
	}
	var l List
	if err := a.decode(d.List.Key, data, listVersion, &l); err != nil {
		return nil, err
	}
	if len(l.Segments) == 0 || slices.ContainsFunc(l.Segments, func(s Segment) bool { return len(s.Objects) == 0 }) {
		return nil, a.corrupt(d.List.Key, errors.New("the list, or one of its segments, is empty"))
	}
	return l.Segments, nil
}

// Catalog reads the catalog of a manifest. It is empty if the manifest has none.
func (a *Archive) Catalog(ctx context.Context, m *Manifest) (*catalog.Catalog, error) {
	if m.Catalog.Key == "" {
		return &catalog.Catalog{}, nil
	}
	data, err := a.Get(ctx, m.Catalog)
	if err != nil {
		return nil, err
	}
	c, err := catalog.Decode(data)
	if err != nil {
		return nil, a.corrupt(m.Catalog.Key, err)
	}
	return c, nil
}

// Series reads a data object. take is passed to bundle.Decode, and may be nil.
func (a *Archive) Series(ctx context.Context, o Object, take func(bytes int64) error) ([]chunk.Series, error) {
	data, err := a.Get(ctx, o.Ref)
	if err != nil {
		return nil, err
	}
	all, err := bundle.Decode(data, take)
	if errors.Is(err, bundle.ErrMalformed) || errors.Is(err, bundle.ErrTooLarge) {
		return nil, a.corrupt(o.Key, err)
	}
	return all, err
}
