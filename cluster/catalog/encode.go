package catalog

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/storage/base/durable"
	"github.com/barograph-db/barograph/storage/base/fields"
	"github.com/barograph-db/barograph/storage/frame"
	"github.com/barograph-db/barograph/storage/series"
)

const (
	// MaxBytes is the maximum size of an encoded catalog.
	MaxBytes = 256 << 20
	// maxItems is the maximum number of records and matchers in a catalog. It bounds the memory to decode one.
	maxItems = 2 << 20
	// maxSnapshots is the maximum number of snapshots in a catalog.
	maxSnapshots = 1024

	version = 1
)

// The kinds of records.
const (
	kindTime = 1 + iota
	kindRuleGroup
	kindPushedGroup
	kindPushTarget
	kindMetadata
	kindDeletion
	kindSnapshot
	// kindOwnedRuleGroup is not a field of kindRuleGroup, since a reader that ignored the owner would lift the group's scope.
	kindOwnedRuleGroup
	// kindGlobalRuleGroup is a kind of its own, too: a reader that ignored the mode would evaluate the group over one region.
	kindGlobalRuleGroup
	kindAlerting
)

var (
	errInvalid = errors.New("invalid catalog")
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

// Encode returns the encoded catalog. The result does not depend on the order of groups, metadata or deletions.
func (c *Catalog) Encode() []byte {
	out := []byte{version}
	var b []byte
	record := func(kind byte, payload []byte) {
		out, b = fields.AppendText(append(out, kind), payload), payload[:0]
	}
	if c.Time != 0 {
		record(kindTime, binary.AppendVarint(b, c.Time))
	}
	for _, g := range sorted(c.RuleGroups, compareRuleGroups) {
		record(g.kind(), g.append(b))
	}
	for _, g := range sorted(c.PushedGroups, comparePushedGroups) {
		record(kindPushedGroup, g.append(b))
	}
	if len(c.PushTarget) > 0 {
		record(kindPushTarget, fields.AppendText(b, c.PushTarget))
	}
	for _, m := range sorted(c.Metadata, compareMetadata) {
		record(kindMetadata, appendTexts(b, m.Metric, m.Type, m.Help, m.Unit))
	}
	for _, d := range sorted(c.Deletions, compareDeletions) {
		record(kindDeletion, d.append(b))
	}
	for _, s := range c.Snapshots {
		if s != nil {
			record(kindSnapshot, fields.AppendText(b, durable.Encode(s.versioned())))
		}
	}
	for _, r := range c.alerting() {
		record(kindAlerting, r.append(b))
	}
	return binary.LittleEndian.AppendUint32(out, crc32.Checksum(out, castagnoli))
}

// Check returns an error if Decode would reject the encoded catalog because of its size.
func (c *Catalog) Check() error {
	items, size := 2+len(c.RuleGroups)+len(c.PushedGroups)+len(c.Metadata)+len(c.Deletions), recordBytes+len(c.PushTarget)
	for _, g := range c.RuleGroups {
		size += g.size()
	}
	for _, g := range c.PushedGroups {
		size += g.size()
	}
	for key, value := range c.Alerting {
		items, size = items+1, size+alertingRecord{key, value}.size()
	}
	for _, m := range c.Metadata {
		size += metadataSize(m)
	}
	for _, d := range c.Deletions {
		items, size = items+len(d.Matchers), size+recordBytes+len(d.append(nil))
	}
	if items > maxItems || size > MaxBytes {
		return fmt.Errorf("the catalog has %d entries in %d bytes; the limits are %d entries and %d bytes", items, size, maxItems, MaxBytes)
	}
	return nil
}

// recordBytes is an upper limit for the size of a record without its texts.
const recordBytes = 24

func (g RuleGroup) size() int {
	return recordBytes + len(g.Owner) + len(g.Namespace) + len(g.Name) + len(g.Definition)
}

func (g PushedGroup) size() int { return recordBytes + len(g.Key) + len(g.List) }

func (r alertingRecord) size() int { return recordBytes + len(r.key) + len(r.value) }

func metadataSize(m frame.Metadata) int {
	return recordBytes + len(m.Metric) + len(m.Type) + len(m.Help) + len(m.Unit)
}

func sorted[T any](all []T, compare func(a, b T) int) []T {
	return slices.SortedStableFunc(slices.Values(all), compare)
}

func appendTexts(b []byte, texts ...string) []byte {
	for _, text := range texts {
		b = fields.AppendText(b, text)
	}
	return b
}

func (g RuleGroup) kind() byte {
	switch {
	case g.Global:
		return kindGlobalRuleGroup
	case g.Owner != "":
		return kindOwnedRuleGroup
	}
	return kindRuleGroup
}

func (g RuleGroup) appendKey(b []byte) []byte {
	if g.Owner != "" {
		b = fields.AppendText(b, g.Owner)
	}
	return appendTexts(b, g.Namespace, g.Name)
}

func (g RuleGroup) append(b []byte) []byte {
	if !g.Global {
		return fields.AppendText(g.appendKey(b), g.Definition)
	}
	var partial byte
	if g.PartialResponse {
		partial = 1
	}
	return append(appendTexts(b, g.Owner, g.Namespace, g.Name, g.Definition), partial)
}

func (g PushedGroup) append(b []byte) []byte {
	return fields.AppendText(fields.AppendText(b, g.Key), g.List)
}

func (r alertingRecord) append(b []byte) []byte {
	return fields.AppendText(fields.AppendText(b, r.key), r.value)
}

func (d Deletion) append(b []byte) []byte {
	b = binary.AppendUvarint(b, d.Number)
	for _, t := range []int64{d.At, d.Mint, d.Maxt} {
		b = binary.AppendVarint(b, t)
	}
	b = binary.AppendUvarint(b, uint64(len(d.Matchers)))
	for _, m := range d.Matchers {
		b = appendTexts(append(b, byte(m.Type)), m.Name, m.Value)
	}
	return b
}

// Decode is the inverse of Encode. It checks the structure, but not what rule groups and lists contain. The result does not
// refer to b.
func Decode(b []byte) (*Catalog, error) { return decode(b, maxItems) }

// MaxRequestItems is the maximum number of entries in a request of Send.
const MaxRequestItems = 10_000

// DecodeRequest is Decode for the body of such a request.
func DecodeRequest(b []byte) (*Catalog, error) { return decode(b, MaxRequestItems) }

func decode(b []byte, limit int) (*Catalog, error) {
	switch {
	case len(b) > MaxBytes:
		return nil, fmt.Errorf("%w: it has %d bytes; the limit is %d", errInvalid, len(b), MaxBytes)
	case len(b) < 1+crc32.Size:
		return nil, fmt.Errorf("%w: %w", errInvalid, fields.ErrShort)
	}
	body, sum := b[:len(b)-crc32.Size], binary.LittleEndian.Uint32(b[len(b)-crc32.Size:])
	r := fields.Of(body, errInvalid)
	if r.Version(version); r.Err() == nil && crc32.Checksum(body, castagnoli) != sum {
		r.Failf("checksum mismatch")
	}
	d := decoder{Catalog: &Catalog{}, limit: limit}
	for len(r.Rest) > 0 {
		kind, record := r.Byte(), fields.Of(r.Text(), errInvalid)
		if d.record(kind, &record); record.Err() != nil {
			r.Fail(record.Err())
		}
	}
	if err := r.End(); err != nil {
		return nil, err
	}
	return d.Catalog, nil
}

type decoder struct {
	*Catalog
	items, limit int
}

// count adds items, and reports whether they are within the limit.
func (d *decoder) count(r *fields.Reader, items int) bool {
	if d.items += items; d.items > d.limit {
		r.Failf("it has more than %d entries", d.limit)
	}
	return r.Err() == nil
}

// record decodes one record. It ignores unknown kinds and trailing fields, which later releases may add.
func (d *decoder) record(kind byte, r *fields.Reader) {
	if !d.count(r, 1) {
		return
	}
	text := func() string { return string(r.Text()) }
	switch kind {
	case kindTime:
		if d.Time = r.Varint(); d.Time < 0 {
			r.Failf("negative time")
		}
	case kindRuleGroup:
		d.RuleGroups = append(d.RuleGroups, RuleGroup{Namespace: text(), Name: text(), Definition: text()})
	case kindOwnedRuleGroup:
		g := RuleGroup{Owner: text(), Namespace: text(), Name: text(), Definition: text()}
		if g.Owner == "" && r.Err() == nil {
			r.Failf("the owner of a rule group is empty")
		}
		d.RuleGroups = append(d.RuleGroups, g)
	case kindGlobalRuleGroup:
		g := RuleGroup{Owner: text(), Namespace: text(), Name: text(), Definition: text(), Global: true, PartialResponse: r.UpTo(1) == 1}
		d.RuleGroups = append(d.RuleGroups, g)
	case kindPushedGroup:
		d.PushedGroups = append(d.PushedGroups, PushedGroup{Key: string(r.Text()), List: bytes.Clone(r.Text())})
	case kindPushTarget:
		d.PushTarget = bytes.Clone(r.Text())
	case kindAlerting:
		d.addAlerting(alertingRecord{text(), bytes.Clone(r.Text())})
	case kindMetadata:
		d.Metadata = append(d.Metadata, frame.Metadata{Metric: text(), Type: text(), Help: text(), Unit: text()})
	case kindDeletion:
		one := Deletion{Number: r.Uvarint(), At: r.Varint(), Mint: r.Varint(), Maxt: r.Varint()}
		if n := r.Count(3); d.count(r, n) {
			for range n {
				t := labels.MatchType(r.UpTo(uint64(labels.MatchNotRegexp)))
				one.Matchers = append(one.Matchers, series.KeptMatcher{Type: t, Name: text(), Value: text()})
			}
		}
		d.Deletions = append(d.Deletions, one)
	case kindSnapshot:
		if len(d.Snapshots) == maxSnapshots {
			r.Failf("it has more than %d snapshots", maxSnapshots)
			return
		}
		s, err := decodeSnapshot(r.Text())
		if err != nil {
			r.Failf("%w", err)
		}
		d.Snapshots = append(d.Snapshots, s)
	}
}
