package api

import (
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"net/http"
	"slices"
	"strconv"

	"github.com/barograph-db/barograph/querier"
	"github.com/barograph-db/barograph/storage/coverage"
	"github.com/barograph-db/barograph/storage/series"
)

// The endpoint that returns series as they are stored, and the headers of its responses.
const (
	ExportPath = "/api/v1/export/chunks"
	// ChecksumHeader has the Checksum of the body.
	ChecksumHeader = "X-Barograph-Checksum"
	// MissingHeader has the first warning of the coverage, if the body may lack samples.
	MissingHeader = "X-Barograph-Missing"
	// MaxExportShards is the largest number of shards into which a client may divide the series.
	MaxExportShards = 1 << 16
)

// Checksum returns the CRC-32C of a body, in hexadecimal.
func Checksum(body []byte) string {
	return fmt.Sprintf("%08x", crc32.Checksum(body, castagnoli))
}

// export responds with one bundle. Its errors are plain text.
func (a *API) export(w http.ResponseWriter, r *http.Request) {
	if err := a.exportTo(w, r); err != nil {
		plainError(w, r, err)
	}
}

func (a *API) exportTo(w http.ResponseWriter, r *http.Request) error {
	req, err := newRequest(r)
	if err != nil {
		return err
	}
	selection, err := a.exportRequest(req)
	if err != nil {
		return err
	}
	done, err := a.turn(r.Context())
	if err != nil {
		return err
	}
	defer done()

	ctx := r.Context()
	body, err := a.opts.Engine.Export(ctx, selection)
	if err != nil {
		return err
	}

	header := w.Header()
	header.Set("Content-Type", "application/octet-stream")
	header.Set("Content-Length", strconv.Itoa(len(body)))
	header.Set(ChecksumHeader, Checksum(body))
	if warnings := coverage.Of(ctx).Warnings(); len(warnings) > 0 {
		header.Set(MissingHeader, fmt.Sprintf("%.500s", warnings[0]))
	}
	for part := range slices.Chunk(body, spillBytes) {
		if _, err := w.Write(part); err != nil {
			a.metrics.dropped.Inc()
			break
		}
	}
	return nil
}

// exportRequest parses the parameters of an export.
func (a *API) exportRequest(r request) (req querier.ExportRequest, err error) {
	if r.value("region") != "" {
		return req, badParam("region", errors.New("other regions cannot be exported; send the request to a node of that region"))
	}
	if req.Mint, req.Maxt, err = r.bounds(); err != nil {
		return req, err
	}
	if req.Selectors, err = a.selectors(r); err != nil {
		return req, badParam("match[]", err)
	}

	shards, err := r.number("shards", 1)
	if err != nil {
		return req, err
	}
	if shards < 1 || shards > MaxExportShards || bits.OnesCount(uint(shards)) != 1 {
		return req, failf(badData, "shards must be a power of two from 1 to %d", MaxExportShards)
	}
	shard, err := r.number("shard", 0)
	if err != nil {
		return req, err
	}
	if shard < 0 || shard >= shards {
		return req, failf(badData, "shard must be from 0 to %d", shards-1)
	}
	req.Shards = &series.ShardSet{Bits: uint8(bits.TrailingZeros(uint(shards)))}
	req.Shards.Add(series.Shard(shard))
	return req, nil
}
