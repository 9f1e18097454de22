package remotewrite

import (
	"fmt"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/ingest/protobuf"
	"github.com/barograph-db/barograph/storage/frame"
)

// types are the metric types by number, which are the same in both versions.
var types = [...]model.MetricType{
	model.MetricTypeUnknown, model.MetricTypeCounter, model.MetricTypeGauge, model.MetricTypeHistogram,
	model.MetricTypeGaugeHistogram, model.MetricTypeSummary, model.MetricTypeInfo, model.MetricTypeStateset,
}

func typeName(kind uint64) string {
	if kind < uint64(len(types)) {
		return string(types[kind])
	}
	return string(model.MetricTypeUnknown)
}

// metadata2 is the Metadata message of 2.0.
type metadata2 struct {
	kind       uint64
	help, unit uint32
}

func (m *metadata2) read(b []byte) error {
	for i := 0; i < len(b); {
		if i+1 < len(b) && b[i]|b[i+1] < 0x80 { // One byte each, as in nearly all cases.
			switch b[i] {
			case 1<<3 | protobuf.VarintType:
				m.kind = uint64(b[i+1])
				i += 2
				continue
			case 3<<3 | protobuf.VarintType:
				m.help = uint32(b[i+1])
				i += 2
				continue
			}
		}
		f, end, err := protobuf.Next(b, i)
		if err != nil {
			return err
		}
		i = end
		switch f.Num {
		case 1:
			err, m.kind = f.Want(protobuf.VarintType), f.V
		case 3:
			err, m.help = f.Want(protobuf.VarintType), uint32(f.V)
		case 4:
			err, m.unit = f.Want(protobuf.VarintType), uint32(f.V)
		}
		if err != nil {
			return fmt.Errorf("metadata: %w", err)
		}
	}
	return nil
}

// given reports whether the message is not empty: some senders always include one.
func (m *metadata2) given() bool { return m.kind != 0 || m.help != 0 || m.unit != 0 }

// metadata adds the metadata of the metric with the symbol name. In 2.0 it is repeated with every series of every request,
// so recently added metadata is skipped.
func (d *decoder) metadata(name uint32, m *metadata2) (ingest.Reason, error) {
	if int(m.help) >= len(d.symbols) || int(m.unit) >= len(d.symbols) {
		return ingest.BadSymbol, nil
	}
	help, unit := &d.symbols[m.help], &d.symbols[m.unit]
	if d.scoped || name == noSymbol || m.kind == 0 && help.from == help.to && unit.from == unit.to {
		return 0, nil
	}
	key := d.hash.v2.Mix(d.symbols[name].key, help.key, unit.key)
	slot, fresh := d.seen.Mark(key.Hi+m.kind, d.period)
	if !fresh {
		return 0, nil
	}
	d.marks = append(d.marks, slot)
	if err := d.use(metadataBytes + int64(len(d.text(name))+len(d.text(m.help))+len(d.text(m.unit)))); err != nil {
		return 0, err
	}
	t := typeName(m.kind)
	md := frame.Metadata{Metric: family(string(d.text(name)), t), Type: t, Help: string(d.text(m.help)), Unit: string(d.text(m.unit))}
	d.batch.Metadata = append(d.batch.Metadata, md)
	return 0, nil
}

// family returns the metric name without the suffix that its type adds to some series.
func family(metric, kind string) string {
	var suffixes []string
	switch model.MetricType(kind) {
	case model.MetricTypeHistogram:
		suffixes = []string{"_bucket", "_count", "_sum"}
	case model.MetricTypeGaugeHistogram:
		suffixes = []string{"_bucket", "_gcount", "_gsum"}
	case model.MetricTypeSummary:
		suffixes = []string{"_count", "_sum"}
	}
	for _, s := range suffixes {
		if base, ok := strings.CutSuffix(metric, s); ok && base != "" {
			return base
		}
	}
	return metric
}
