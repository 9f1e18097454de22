package main

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"

	"github.com/klauspost/compress/s2"
	"google.golang.org/protobuf/encoding/protowire"
)

// receiver accepts remote write 1.0, and counts the samples.
type receiver struct {
	url     string
	samples atomic.Int64
	down    atomic.Bool // It responds with 503.
	server  http.Server
	serving sync.WaitGroup
	// observe is called with the timestamp of each sample, unless it is nil.
	observe func(t int64)
	// requests gets each decompressed request, unless it is nil. It must be set before a server sends, and have room for all.
	requests chan []byte
}

func newReceiver(observe func(t int64)) (*receiver, error) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &receiver{url: "http://" + l.Addr().String() + "/api/v1/write", observe: observe}
	r.server.Handler = r
	r.serving.Go(func() { _ = r.server.Serve(l) }) // It ends by being closed.
	return r, nil
}

func (r *receiver) stop() {
	_ = r.server.Close() // Nothing is sent any more.
	r.serving.Wait()
}

// config returns the lines of a configuration file that send to the receiver with default settings.
func (r *receiver) config() string { return fmt.Sprintf("remote_write: [{url: %q}]\n", r.url) }

func (r *receiver) ServeHTTP(w http.ResponseWriter, req *http.Request) {
	body, err := io.ReadAll(req.Body)
	if err != nil || r.down.Load() {
		w.WriteHeader(http.StatusServiceUnavailable)
		return
	}
	if body, err = s2.Decode(nil, body); err == nil {
		err = r.count(body)
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.WriteHeader(http.StatusNoContent)
}

// count counts the samples of a prometheus.WriteRequest.
func (r *receiver) count(request []byte) error {
	const timeSeriesField, sampleField, timestampField = 1, 2, 2
	if r.requests != nil {
		r.requests <- request
	}

	samples := int64(0)
	err := eachField(request, timeSeriesField, func(ts []byte) error {
		return eachField(ts, sampleField, func(sample []byte) error {
			if samples++; r.observe == nil {
				return nil
			}
			return eachField(sample, timestampField, func(varint []byte) error {
				t, _ := protowire.ConsumeVarint(varint)
				r.observe(int64(t))
				return nil
			})
		})
	})
	r.samples.Add(samples)
	return err
}

// eachField calls fn with the value of each field of a protobuf message that has the given number.
func eachField(message []byte, number protowire.Number, fn func([]byte) error) error {
	for len(message) > 0 {
		num, kind, n := protowire.ConsumeTag(message)
		if n < 0 {
			return errors.Join(errRequest, protowire.ParseError(n))
		}
		size := protowire.ConsumeFieldValue(num, kind, message[n:])
		if size < 0 {
			return errors.Join(errRequest, protowire.ParseError(size))
		}
		value := message[n : n+size]
		if message = message[n+size:]; num != number {
			continue
		}
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		if err := fn(value); err != nil {
			return err
		}
	}
	return nil
}
