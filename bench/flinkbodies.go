package main

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	dto "github.com/prometheus/client_model/go"
	"google.golang.org/protobuf/encoding/protowire"
)

// clientKind is a program that pushes. Its bodies are prepared up to the values and the instance's name, so that the load costs
// little CPU time beside the servers.
type clientKind struct {
	java     bool   // It uses the Java client, which only sends text.
	idLabel  string // tells the instances apart
	families []*clientFamily
	series   int
}

type clientFamily struct {
	name, help string
	typ        dto.MetricType
	moves      bool // Its values change with every push.
	series     []clientSeries
}

type clientSeries struct {
	suffix string
	labels []label
	// text is what precedes the value in the text format, split where the instance's name belongs.
	text []string
	// protobuf is what lies between the previous value and this one in the delimited format.
	protobuf []byte
}

// instancePlaceholder stands for the name of the instance in a label's value.
const instancePlaceholder = "\x00"

// newFamily returns the nth of similar families. Four in ten of them change with every push.
func newFamily(prefix string, n int, help string, typ dto.MetricType) *clientFamily {
	return &clientFamily{name: prefix + strconv.Itoa(n), help: help, typ: typ, moves: n%5 < 2}
}

// taskManagerKind returns a Flink TaskManager with that many series. It has 40 of its own, and 115 for each task with two operators.
func taskManagerKind(series int) *clientKind {
	k := &clientKind{java: true, idLabel: "tm_id"}
	add := func(f *clientFamily, suffix string, labels ...label) {
		if k.series < series {
			k.add(f, suffix, labels)
		}
	}
	gauge := func(scope, name string, n int) *clientFamily {
		return newFamily("flink_"+scope+"_"+name, n, fmt.Sprintf("%s%d (scope: %s)", name, n, scope), dto.MetricType_GAUGE)
	}

	process := []label{{"host", "10_0_0_1"}, {"tm_id", instancePlaceholder}}
	for n := range 40 {
		add(gauge("taskmanager", "Status_JVM_Memory_Field", n), "", process...)
	}
	for t := 0; k.series < series; t++ {
		id := fmt.Sprintf("cbc357ccb763df2852fee8c4fc7d%04x", t)
		task := slices.Concat([]label{
			{"job_id", "8d3c1b0e6a5f4c2d9e7b1a3f5c6d8e0f"},
			{"task_id", id},
			{"task_attempt_id", "6f1e3a9c0b7d4e52a8c1f3b5d7e9a0c2_" + id + "_0_0"},
			{"task_name", "Source:_Kafka____Map" + strconv.Itoa(t)},
			{"task_attempt_num", "0"},
			{"job_name", "orders"},
		}, process, []label{{"subtask_index", "0"}})
		for n := range 80 {
			add(gauge("taskmanager_job_task", "numBuffersField", n), "", task...)
		}

		// Flink reports a histogram as a summary without a sum.
		latency := &clientFamily{
			name: "flink_taskmanager_job_task_mailboxLatencyMs", help: "mailboxLatencyMs (scope: taskmanager_job_task)", typ: dto.MetricType_SUMMARY,
		}
		add(latency, "_count", task...)
		for _, quantile := range []string{"0.5", "0.75", "0.95", "0.98", "0.99", "0.999"} {
			add(latency, "", slices.Concat(task, []label{{"quantile", quantile}})...)
		}

		for _, o := range []string{"0", "1"} {
			operator := slices.Concat(task, []label{{"operator_id", "7df19f87deec5680128845fd9a6ca18" + o}, {"operator_name", "KeyedProcess" + o}})
			for n := range 14 {
				add(gauge("taskmanager_job_task_operator", "numRecordsField", n), "", operator...)
			}
		}
	}
	k.prepareText()
	return k
}

// agentKind returns a Go program that reports a database and the devices of its host, in 200 series.
func agentKind() *clientKind {
	k := &clientKind{idLabel: "instance"}
	database := []label{{"cluster", "orders"}, {"idc", "sz1"}, {"port", "3306"}, {"role", "replica"}}
	for n := range 120 {
		typ := []dto.MetricType{dto.MetricType_COUNTER, dto.MetricType_GAUGE}[n%2]
		k.add(newFamily("mysql_global_status_field", n, "A value of SHOW GLOBAL STATUS.", typ), "", database)
	}
	for n := range 10 {
		f := newFamily("host_device_field", n, "A value of a device.", dto.MetricType_COUNTER)
		for device := range 8 {
			k.add(f, "", []label{{"device", "nvme" + strconv.Itoa(device)}, {"idc", "sz1"}})
		}
	}
	k.prepareText()
	k.prepareProtobuf()
	return k
}

// add adds a series to the family with the name of f, or else to f as a new family.
func (k *clientKind) add(f *clientFamily, suffix string, labels []label) {
	if i := slices.IndexFunc(k.families, func(known *clientFamily) bool { return known.name == f.name }); i >= 0 {
		f = k.families[i]
	} else {
		k.families = append(k.families, f)
	}
	f.series = append(f.series, clientSeries{suffix: suffix, labels: labels})
	k.series++
}

func (k *clientKind) prepareText() {
	for _, f := range k.families {
		comments := fmt.Sprintf("# HELP %s %s\n# TYPE %[1]s %[3]s\n", f.name, f.help, strings.ToLower(f.typ.String()))
		for i := range f.series {
			s := &f.series[i]
			var pairs []string
			for _, l := range s.labels {
				pairs = append(pairs, l.name+`="`+l.value+`"`)
			}
			if k.java { // It ends the last label with a comma too.
				pairs = append(pairs, "")
			}
			s.text = strings.Split(comments+f.name+s.suffix+"{"+strings.Join(pairs, ",")+"} ", instancePlaceholder)
			comments = ""
		}
	}
}

// prepareProtobuf encodes counters and gauges as MetricFamily messages. Each Metric ends with its value, which has a fixed size, so
// all lengths are known in advance.
func (k *clientKind) prepareProtobuf() {
	const (
		familyName, familyHelp, familyType, familyMetric = 1, 2, 3, 4
		metricLabel, metricGauge, metricCounter          = 1, 2, 3
		labelName, labelValue                            = 1, 2
		valueField, valueSize                            = 1, 8
	)
	field := func(dst []byte, number protowire.Number, content []byte) []byte {
		return protowire.AppendBytes(protowire.AppendTag(dst, number, protowire.BytesType), content)
	}
	zero := protowire.AppendFixed64(protowire.AppendTag(nil, valueField, protowire.Fixed64Type), 0)

	for _, f := range k.families {
		header := field(field(nil, familyName, []byte(f.name)), familyHelp, []byte(f.help))
		header = protowire.AppendVarint(protowire.AppendTag(header, familyType, protowire.VarintType), uint64(f.typ))
		valueNumber := protowire.Number(metricGauge)
		if f.typ == dto.MetricType_COUNTER {
			valueNumber = metricCounter
		}

		size := len(header)
		for i := range f.series {
			var metric []byte
			for _, l := range f.series[i].labels {
				metric = field(metric, metricLabel, field(field(nil, labelName, []byte(l.name)), labelValue, []byte(l.value)))
			}
			encoded := field(nil, familyMetric, field(metric, valueNumber, zero))
			f.series[i].protobuf = encoded[:len(encoded)-valueSize]
			size += len(encoded)
		}
		f.series[0].protobuf = slices.Concat(protowire.AppendVarint(nil, uint64(size)), header, f.series[0].protobuf)
	}
}

// value returns the value of the nth series of an instance in a round. Of a summary, only the count changes.
func (f *clientFamily) value(s *clientSeries, instance, n, round int) int64 {
	v := instance * 7919 % 1000 * (n % 7)
	if f.moves || s.suffix == "_count" {
		v += round * (1 + (instance+n)%1000)
	}
	return int64(v)
}

// appendText appends an instance's body in the text format.
func (k *clientKind) appendText(dst []byte, instance, round int) []byte {
	name, n := pusherName(instance), 0
	for _, f := range k.families {
		for i := range f.series {
			s := &f.series[i]
			dst = append(dst, s.text[0]...)
			for _, rest := range s.text[1:] {
				dst = append(append(dst, name...), rest...)
			}
			dst = strconv.AppendInt(dst, f.value(s, instance, n, round), 10)
			if k.java {
				dst = append(dst, ".0"...)
			}
			dst = append(dst, '\n')
			n++
		}
	}
	return dst
}

// appendProtobuf appends an instance's body as delimited MetricFamily messages.
func (k *clientKind) appendProtobuf(dst []byte, instance, round int) []byte {
	n := 0
	for _, f := range k.families {
		for i := range f.series {
			s := &f.series[i]
			dst = append(dst, s.protobuf...)
			dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(float64(f.value(s, instance, n, round))))
			n++
		}
	}
	return dst
}
