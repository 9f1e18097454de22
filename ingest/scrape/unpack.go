package scrape

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"
)

var (
	gunzippers sync.Pool // of *gzip.Reader
	unzstders  = sync.Pool{New: func() any {
		d, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(8<<20))
		if err != nil {
			panic(err) // The options above are right.
		}
		return d
	}}
)

// unpack returns a decompressed response, using text as its buffer, or errFull if it is too large.
func (s *Scraper) unpack(ctx context.Context, v visit, encoding string, received []byte, text *buffer) (_ []byte, err error) {
	answer, limit := bytes.NewReader(received), s.memory.bodyLimit(v.plan.target)
	var r io.Reader
	switch {
	case encoding == "gzip":
		z, ok := gunzippers.Get().(*gzip.Reader)
		if ok {
			err = z.Reset(answer)
		} else {
			z, err = gzip.NewReader(answer)
		}
		if err != nil {
			return nil, fmt.Errorf("decompress the response: %w", err)
		}
		defer gunzippers.Put(z)
		r = z
	case encoding == "zstd" && s.opts.Zstd:
		d := unzstders.Get().(*zstd.Decoder)
		defer func() {
			_ = d.Reset(nil)
			unzstders.Put(d)
		}()
		if err := d.Reset(answer); err != nil {
			return nil, fmt.Errorf("decompress the response: %w", err)
		}
		r = d
	case encoding == "zstd":
		return nil, errors.New("the response is compressed with zstd, which needs --enable-feature=zstd-scrape")
	default:
		if int64(len(received)) >= limit {
			return nil, errFull
		}
		return received, nil
	}
	body, err := text.readFrom(ctx, r, v.textBytes, limit)
	if err != nil {
		return nil, fmt.Errorf("decompress the response: %w", err)
	}
	return body, nil
}
