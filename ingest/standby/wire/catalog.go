package wire

import (
	"encoding/binary"
	"errors"
	"io"
	"slices"

	"github.com/barograph-db/barograph/cluster/catalog"
	"github.com/barograph-db/barograph/storage/base/fields"
)

// catalogPiece is the size of the records in which a catalog is sent.
const catalogPiece = 256 << 10

// CatalogHeader begins the response to a request for the catalog.
type CatalogHeader struct {
	// ClusterID identifies the cluster that responds.
	ClusterID string
	// Differing are the buckets that the response contains.
	Differing catalog.Buckets
}

// Catalog writes the buckets of a catalog that the header names.
func (w *Writer) Catalog(h CatalogHeader, c *catalog.Catalog) error {
	err := w.write(func(dst []byte) []byte {
		return binary.LittleEndian.AppendUint64(fields.AppendText(append(dst, frameCatalog), h.ClusterID), uint64(h.Differing))
	})
	if err != nil || h.Differing == 0 {
		return err
	}
	for piece := range slices.Chunk(c.Select(h.Differing).Encode(), catalogPiece) {
		if err := w.Record(piece); err != nil {
			return err
		}
	}
	return nil
}

func (r *Reader) catalogHeader() (Event, error) {
	id, err := r.text(maxName)
	if err != nil {
		return Event{}, err
	}
	h := &CatalogHeader{ClusterID: string(id)}
	return Event{Catalog: h}, cut(binary.Read(r.from, binary.LittleEndian, &h.Differing))
}

// Catalog reads the whole response to a request for the catalog. The catalog is nil if no bucket differs.
func (r *Reader) Catalog() (*CatalogHeader, *catalog.Catalog, error) {
	var h *CatalogHeader
	var encoded []byte
	for {
		event, err := r.Next()
		switch {
		case errors.Is(err, io.EOF) && h != nil && h.Differing == 0:
			return h, nil, nil
		case errors.Is(err, io.EOF) && h != nil:
			c, err := catalog.Decode(encoded)
			return h, c, err
		case err != nil:
			return nil, nil, cut(err)
		case event.Catalog != nil && h == nil:
			h = event.Catalog
		case event.Record == nil || h == nil:
			return nil, nil, malformed("unexpected frame in a catalog")
		case len(encoded)+len(event.Record) > catalog.MaxBytes:
			return nil, nil, malformed("catalog of more than %d bytes", catalog.MaxBytes)
		default:
			encoded = append(encoded, event.Record...)
		}
	}
}
