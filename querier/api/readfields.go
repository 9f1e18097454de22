package api

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/barograph-db/barograph/storage/series"
)

// The responses of remote read are encoded field by field, to the same bytes as by package prompb. Its messages would take several
// allocations for each series, and as much time as reading it.

// The numbers of their fields.
const (
	responseResults = 1 // of ReadResponse
	resultSeries    = 1 // of QueryResult

	frameSeries     = 1 // of ChunkedReadResponse
	frameQueryIndex = 2

	seriesLabels     = 1 // of TimeSeries and ChunkedSeries
	seriesSamples    = 2 // of TimeSeries
	seriesHistograms = 4
	seriesChunks     = 2 // of ChunkedSeries

	labelName  = 1
	labelValue = 2

	sampleValue     = 1
	sampleTimestamp = 2
)

// maxFieldHeader is the size of a tag and a length.
const maxFieldHeader = 1 + binary.MaxVarintLen64

func appendFieldHeader(dst []byte, field protowire.Number, length int) []byte {
	return binary.AppendUvarint(append(dst, byte(protowire.EncodeTag(field, protowire.BytesType))), uint64(length))
}

// enclose makes the bytes from start on a field.
func enclose(b []byte, start int, field protowire.Number) []byte {
	return slices.Insert(b, start, appendFieldHeader(nil, field, len(b)-start)...)
}

// appendLabelFields appends the labels of a series, and the external labels that it does not have, in the order of their names.
func appendLabelFields(dst []byte, ls, external series.Labels) []byte {
	for name, value := range ls.All() {
		for addedName, addedValue := range external.All() {
			order := bytes.Compare(addedName, name)
			if order > 0 {
				break
			}
			if order < 0 {
				dst = appendLabelField(dst, addedName, addedValue)
			}
			external = external[protowire.SizeBytes(len(addedName))+protowire.SizeBytes(len(addedValue)):]
		}
		dst = appendLabelField(dst, name, value)
	}
	for name, value := range external.All() {
		dst = appendLabelField(dst, name, value)
	}
	return dst
}

func appendLabelField(dst, name, value []byte) []byte {
	const tags = 2
	dst = appendFieldHeader(dst, seriesLabels, tags+protowire.SizeBytes(len(name))+protowire.SizeBytes(len(value)))
	dst = append(appendFieldHeader(dst, labelName, len(name)), name...)
	return append(appendFieldHeader(dst, labelValue, len(value)), value...)
}

// appendSampleField appends a float sample. Protobuf leaves out fields that are zero.
func appendSampleField(dst []byte, t int64, v float64) []byte {
	dst = appendFieldHeader(dst, seriesSamples, 0)
	start := len(dst)
	if v != 0 {
		dst = append(dst, byte(protowire.EncodeTag(sampleValue, protowire.Fixed64Type)))
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(v))
	}
	if t != 0 {
		dst = append(dst, byte(protowire.EncodeTag(sampleTimestamp, protowire.VarintType)))
		dst = protowire.AppendVarint(dst, uint64(t))
	}
	dst[start-1] = byte(len(dst) - start) // The length always fits in one byte.
	return dst
}

// prompbMessage is a message of package prompb.
type prompbMessage interface {
	Size() int
	MarshalToSizedBuffer(b []byte) (int, error)
}

func appendMessageField(dst []byte, field protowire.Number, m prompbMessage) ([]byte, error) {
	size := m.Size()
	dst = slices.Grow(appendFieldHeader(dst, field, size), size)
	_, err := m.MarshalToSizedBuffer(dst[len(dst) : len(dst)+size])
	return dst[:len(dst)+size], err
}
