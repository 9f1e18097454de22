package api

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/klauspost/compress/snappy"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/prompb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/querier"
)

// readLimits bound a remote-read request.
type readLimits struct {
	bytes     int // decompressed
	selectors int // queries and matchers together
}

// readBody returns the compressed request.
func readBody(r *http.Request) ([]byte, error) {
	body, err := io.ReadAll(&accountedBody{ReadCloser: r.Body, account: querier.AccountOf(r.Context())})
	if err != nil {
		return nil, failf(badData, "read request: %w", err)
	}
	return body, nil
}

// decodeRead decodes a compressed remote-read request. It checks the decompressed size and the number of messages
// first, so that a small request can't allocate much memory.
func decodeRead(account *querier.Account, compressed []byte, limits readLimits) (*prompb.ReadRequest, error) {
	n, err := snappy.DecodedLen(compressed)
	if err != nil {
		return nil, failf(badData, "decompress snappy: %w", err)
	}
	if n > limits.bytes {
		return nil, failf(badData, "snappy: decoded length %d exceeds limit %d", n, limits.bytes)
	}
	const copies = 3 // the message, its strings, and the structures around them
	if err := account.Take(copies*int64(n), "the request's body"); err != nil {
		return nil, err
	}
	plain, err := snappy.Decode(nil, compressed)
	if err != nil {
		return nil, failf(badData, "decompress snappy: %w", err)
	}
	if err := checkSelectors(plain, limits.selectors); err != nil {
		return nil, fail(badData, err)
	}
	if err := takeLists(account, plain); err != nil {
		return nil, err
	}
	req := &prompb.ReadRequest{}
	if err := req.Unmarshal(plain); err != nil {
		return nil, fail(badData, err)
	}
	return req, nil
}

// The field numbers of prometheus.ReadRequest, prometheus.Query and prometheus.ReadHints.
const (
	fieldQueries  = 1
	fieldMatchers = 3
	fieldHints    = 4
	fieldGrouping = 5
)

// checkSelectors rejects a request with more queries and matchers than limit. An empty message takes two bytes in the
// request, but a hundred times that in memory.
func checkSelectors(request []byte, limit int) error {
	n := 0
	count := func() error {
		if n++; n > limit {
			return fmt.Errorf("more than %d queries and matchers in a request", limit)
		}
		return nil
	}
	return eachMessage(request, fieldQueries, func(query []byte) error {
		if err := count(); err != nil {
			return err
		}
		return eachMessage(query, fieldMatchers, func([]byte) error { return count() })
	})
}

// takeLists accounts for the lists in a valid request whose elements take many times their encoded size: the accepted response
// types, which are all that is not a query, and the grouping labels of hints.
func takeLists(account *querier.Account, request []byte) error {
	const typeBytes, labelBytes = 2 * 4, 2 * 16 // Lists grow by copying.
	n := typeBytes * len(request)
	err := eachMessage(request, fieldQueries, func(query []byte) error {
		n -= typeBytes * len(query)
		return eachMessage(query, fieldHints, func(hints []byte) error {
			return eachMessage(hints, fieldGrouping, func([]byte) error {
				n += labelBytes
				return nil
			})
		})
	})
	if err != nil {
		return fail(badData, err)
	}
	return account.Take(int64(n), "the request's body")
}

// eachMessage calls fn for each length-delimited field of that number in b.
func eachMessage(b []byte, number protowire.Number, fn func([]byte) error) error {
	for len(b) > 0 {
		num, typ, n := protowire.ConsumeTag(b)
		if n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
		if num == number && typ == protowire.BytesType {
			msg, n := protowire.ConsumeBytes(b)
			if n < 0 {
				return protowire.ParseError(n)
			}
			if err := fn(msg); err != nil {
				return err
			}
			b = b[n:]
			continue
		}
		if n = protowire.ConsumeFieldValue(num, typ, b); n < 0 {
			return protowire.ParseError(n)
		}
		b = b[n:]
	}
	return nil
}

// negotiate returns the first of the client's response types that is supported. The default is SAMPLES.
func negotiate(accepted []prompb.ReadRequest_ResponseType) (prompb.ReadRequest_ResponseType, error) {
	if len(accepted) == 0 {
		return prompb.ReadRequest_SAMPLES, nil
	}
	for _, t := range accepted {
		if t == prompb.ReadRequest_SAMPLES || t == prompb.ReadRequest_STREAMED_XOR_CHUNKS {
			return t, nil
		}
	}
	return 0, fail(badData, errors.New("none of the requested response types is supported; use SAMPLES or STREAMED_XOR_CHUNKS"))
}

// matchTypes converts the protocol's matcher types.
var matchTypes = map[prompb.LabelMatcher_Type]labels.MatchType{
	prompb.LabelMatcher_EQ:  labels.MatchEqual,
	prompb.LabelMatcher_NEQ: labels.MatchNotEqual,
	prompb.LabelMatcher_RE:  labels.MatchRegexp,
	prompb.LabelMatcher_NRE: labels.MatchNotRegexp,
}

// readMatchers converts and counts matchers. Series are stored without external labels, which are added when they leave. So if an
// external label satisfies a matcher, the matcher asks for series without that label.
func (a *API) readMatchers(ctx context.Context, wire []*prompb.LabelMatcher, external labels.Labels) ([]*labels.Matcher, error) {
	ms := make([]*labels.Matcher, len(wire))
	for i, m := range wire {
		typ, known := matchTypes[m.Type]
		if !known {
			return nil, failf(badData, "unknown matcher type %d", m.Type)
		}
		value := m.Value
		if typ == labels.MatchEqual && external.Has(m.Name) && external.Get(m.Name) == value {
			value = ""
		}
		var err error
		if ms[i], err = a.opts.Engine.NewMatcher(ctx, typ, m.Name, value); err != nil {
			return nil, fail(badData, err)
		}
	}
	a.countReads(ctx, ms)
	return ms, nil
}
