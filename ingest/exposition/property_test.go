//go:build !race

package exposition

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
)

// source exposes families that change from time to time, with the mistakes of a faulty exporter if faults is set.
type source struct {
	rng      *rand.Rand
	open     bool
	families []*exposed
	next     int
	faults   bool
}

type exposed struct {
	head   []string
	series []string
	timed  bool
}

func (s *source) pick(of ...string) string { return of[s.rng.IntN(len(of))] }

func (s *source) chance(of int) bool { return s.rng.IntN(of) == 0 }

func (s *source) family() *exposed {
	s.next++
	name := fmt.Sprintf("%s%d", s.pick("a", "b:c", "_d"), s.rng.IntN(20))
	f := &exposed{timed: s.chance(8)}
	kind := s.pick("counter", "gauge", "histogram", "summary", "nothing", "nothing")
	if !s.chance(5) {
		f.head = append(f.head, "# HELP "+name+" "+s.pick("", "Some text.", `With \\ and \n in it.`, "ü"))
	}
	if kind != "nothing" {
		f.head = append(f.head, "# TYPE "+name+" "+kind)
	}
	if s.chance(10) {
		f.head = append(f.head, s.pick("# a comment", "#", "# HELP", "", `# HELP "quoted.name" x`))
	}
	for range 1 + s.rng.IntN(6) {
		f.series = append(f.series, s.series(name, kind))
	}
	return f
}

func (s *source) series(name, kind string) string {
	var ls []string
	add := func(n string, vs ...string) { ls = append(ls, n+`="`+s.pick(vs...)+`"`) }
	switch kind {
	case "histogram":
		name += s.pick("_bucket", "_bucket", "_sum", "_count")
		add("le", "1", "0.5", "+Inf", "1e3", "x", "1.0")
	case "summary":
		add("quantile", "0.5", "1", "0", "0.99")
	case "counter":
		name += s.pick("", "_total", "_created")
	}
	for _, n := range []string{"job", "path", "drop", "x_1"} {
		if s.chance(3) {
			add(n, "1", "2", "a b", "", "ü", `with \"quotes\" }`, `c:\\d`, "{}", ", #")
		}
	}
	if s.chance(30) {
		add(`"quoted.label"`, "1")
	}
	s.rng.Shuffle(len(ls), func(i, j int) { ls[i], ls[j] = ls[j], ls[i] })
	switch {
	case s.chance(30):
		return `{"` + name + `.x"` + strings.Join(append([]string{""}, ls...), ",") + "}"
	case len(ls) > 0 || s.chance(5):
		return name + "{" + strings.Join(ls, s.pick(",", ",", ",", ", ")) + s.pick("}", "}", "}", ",}")
	}
	return name
}

func (s *source) value() string {
	if s.faults && s.chance(100) {
		return s.pick("0x1p3", "1_000", "1e", "1e999", "1e-", "--1", "1.2.3")
	}
	if s.chance(3) {
		return s.pick("0", "1", "-1", "+5", "NaN", "nan", "+Inf", "-Inf", "Inf", "1e3", "1.5e-07", "9007199254740993", "1e22", "1e23", "123456789012345678901234567890",
			"0.1", "1.7976931348623157e+308", "5e-324", "00012", ".5", "5.", "-0", "1E5", "infinity", "1.0000000000000000000001")
	}
	return fmt.Sprint(s.rng.NormFloat64() * 1000)
}

func (s *source) fault() string {
	return s.pick("garbage", "a{b=\"1\" 1", "a 1 2 3", "a{b=\"1\"}", "a b", " a 1", "a\t1", "a 1 ", "a  1", "a 1\r", "a{b=\"1\nc\"} 1", "a\x00 1", "{} 1", "a{b=\"1\",b=\"2\"} 1",
		"a{b=\"\xff\"} 1", "# TYPE a nonsense", "# TYPE a", "# EOF", "a {b=\"1\"} 1", "a{b=\"1\"}1", "a 1 -5", "a 1 # {x=\"1\"} 1", "a{,} 1", "# HELP \"a\nb\" c", "a 1 99999999999999999999", "\t# HELP a")
}

func (s *source) change() {
	if len(s.families) == 0 || s.chance(6) {
		s.families = slices.Insert(s.families, s.rng.IntN(len(s.families)+1), s.family())
	}
	f := s.rng.IntN(len(s.families))
	one := s.families[f]
	switch s.rng.IntN(12) {
	case 0:
		s.families = slices.Delete(s.families, f, f+1)
	case 1:
		s.rng.Shuffle(len(s.families), func(i, j int) { s.families[i], s.families[j] = s.families[j], s.families[i] })
	case 2:
		s.rng.Shuffle(len(one.series), func(i, j int) { one.series[i], one.series[j] = one.series[j], one.series[i] })
	case 3:
		one.series = one.series[1:]
		if len(one.series) == 0 {
			s.families = slices.Delete(s.families, f, f+1)
		}
	case 4:
		one.series = append(one.series, one.series[0])
	case 5:
		one.timed = !one.timed
	case 6:
		one.head = s.family().head
	}
}

func (s *source) text() string {
	var b strings.Builder
	for _, f := range s.families {
		for _, h := range f.head {
			b.WriteString(h + "\n")
		}
		for _, one := range f.series {
			b.WriteString(one + " " + s.value())
			if f.timed || s.faults && s.chance(200) {
				if s.open {
					fmt.Fprintf(&b, " %d.%d", 1700000000+s.rng.IntN(3), s.rng.IntN(10))
				} else {
					fmt.Fprintf(&b, " %d", 1700000000000+s.rng.IntN(3))
				}
			}
			if s.open && s.chance(6) {
				b.WriteString(s.pick(` # {trace_id="abc"} 1`, ` # {trace_id="abc",span_id="d"} 2 1700000000.5`, ` # {} 1`, ` # {a="b",} 0.5`, ` # {a="\"b"} 0.5`, ` # {"a b"="c"} 1`))
			}
			b.WriteString("\n")
			if s.faults && s.chance(200) {
				b.WriteString(s.fault() + "\n")
			}
		}
	}
	if s.open {
		b.WriteString(s.pick("# EOF\n", "# EOF\n", "# EOF\n", "# EOF"))
	}
	text := b.String()
	if !s.open && s.chance(10) {
		text = strings.TrimSuffix(text, "\n")
	}
	return text
}

// The fast ways to read a text give the same result as Prometheus' parsers.
func TestReadsAsTheParsersDo(t *testing.T) {
	var ways [3]int // texts that the fastest way, the second and the last one have read
	for seed := range uint64(60) {
		rng := rand.New(rand.NewPCG(seed, 7))
		s := &source{rng: rng, open: seed%2 == 1, faults: seed%4 >= 2}
		contentType := text0
		if s.open {
			contentType = open1
		}
		rules := Rules{IgnoreTimestamps: s.chance(5), TrackTimestamps: s.chance(5)}
		if s.chance(3) {
			rules.Labels = func(_ labels.Labels, b *labels.Builder) bool {
				b.Set("job", "x")
				dropped := b.Get("drop") != ""
				b.Del("path")
				return !dropped
			}
		}
		if s.chance(5) {
			rules.SampleLimit = 10 + rng.IntN(50)
		}
		if s.chance(5) {
			rules.LabelLimit = 4
		}
		h := ingest.NewHasher()
		fastRules := rules
		fastRules.ShareLabels = seed%8 >= 4
		fast, plain := NewReader(h, &fastRules), NewReader(h, &rules)
		plain.plain = true
		for range 5 {
			s.families = append(s.families, s.family())
		}
		last := ""
		for i := range 60 {
			if s.chance(4) {
				s.change()
			}
			body := s.text()
			if s.chance(20) {
				body = ""
			}
			if s.chance(40) {
				fast.SetRules(&fastRules)
				plain.SetRules(&rules)
			}
			reads := fast.read
			got, err := fast.Read([]byte(body), contentType)
			want, wantErr := plain.Read([]byte(body), contentType)
			require.Equal(t, want.print(wantErr), got.print(err), "seed %d, text %d\n%s\nafter\n%s", seed, i, body, last)
			require.Equal(t, plain.Metadata(), fast.Metadata(), "seed %d, text %d", seed, i)
			last = body
			if body != "" {
				ways[fast.read-reads]++
			}
		}
	}
	for _, n := range ways {
		require.Greater(t, n, 200, "%v", ways)
	}
}
