package relabeling

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"
	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/barograph-db/barograph/storage/series"
)

func parse(t *testing.T, rules ...string) (configs []*relabel.Config) {
	require.NoError(t, yaml.Unmarshal([]byte("[{"+strings.Join(rules, "}, {")+"}]"), &configs))
	for _, c := range configs {
		require.NoError(t, c.Validate(model.UTF8Validation))
	}
	return configs
}

func TestSameResultsAsPrometheus(t *testing.T) {
	pool := []string{
		`source_labels: [__name__], regex: "a|b", action: drop`, `source_labels: [__name__], regex: ".*x", action: drop`,
		`source_labels: [__name__], regex: "[a-e].*", action: keep`, `source_labels: [__name__, l], regex: "c;1", action: drop`,
		`source_labels: [__name__], target_label: __name__, replacement: "${1}x"`, `source_labels: [l], regex: "2", target_label: __name__, replacement: f`,
		`regex: l, action: labeldrop`, `regex: "(m)", replacement: "new_$1", action: labelmap`, `target_label: m, replacement: ""`,
		`source_labels: [l], target_label: m, action: dropequal`, `source_labels: [l, m], target_label: h, modulus: 3, action: hashmod`,
	}
	rng := rand.New(rand.NewPCG(54, 0))
	var scratch Scratch
	for range 200 {
		texts := make([]string, 1+rng.IntN(5))
		for i := range texts {
			texts[i] = pool[rng.IntN(len(pool))]
		}
		configs := parse(t, texts...)
		rules := New(configs)
		for range 60 {
			name := string(rune('a' + rng.IntN(6)))
			given := labels.FromStrings("__name__", name, "l", fmt.Sprint(rng.IntN(3)), "m", fmt.Sprint(rng.IntN(2)))
			b, want := labels.NewBuilder(given), Kept
			for i, c := range configs {
				if !relabel.ProcessBuilder(b, c) {
					want = i
					break
				}
			}
			changed, dropped := rules.Apply(series.FromLabels(nil, given), &scratch)
			require.Equal(t, want, dropped, "%s: %q", given, texts)
			switch {
			case dropped != Kept:
				continue
			case labels.Equal(given, b.Labels()):
				require.Nil(t, changed)
			default:
				require.Equal(t, b.Labels().String(), changed.String(), "%s: %q", given, texts)
			}
			require.Equal(t, Kept, DropsName(configs, name))
			require.Equal(t, Kept, rules.Dropped(name))
		}
	}
}

func TestDeltasKeepTheirMark(t *testing.T) {
	changed, _ := New(parse(t, `regex: __name__, action: labelkeep`)).Apply(series.FromStrings("__name__", "m", series.TemporalityLabel, series.Delta, "a", "b"), &Scratch{})
	require.Equal(t, series.FromStrings("__name__", "m", series.TemporalityLabel, series.Delta), changed)
}

func TestMerges(t *testing.T) {
	rules, scratch := New(parse(t, `regex: pod, action: labeldrop`)), &Scratch{}
	for i := range 200_000 {
		rules.Apply(series.FromStrings("__name__", "m", "i", fmt.Sprint(i/2), "pod", "a"), scratch)
	}
	require.Nil(t, rules.Merged(), "a series does not merge with itself")
	rules.Apply(series.FromStrings("__name__", "m", "i", "99999"), scratch)
	require.Equal(t, &Merge{From: `{__name__="m", i="99999"}`, To: `{__name__="m", i="99999"}`}, rules.Merged())
}

func TestMoreNamesThanVerdicts(t *testing.T) {
	rules, scratch := New(parse(t, `source_labels: [__name__], regex: ".*7", action: drop`)), &Scratch{}
	for i := range 300_000 {
		if _, dropped := rules.Apply(series.FromStrings("__name__", fmt.Sprint("m", i%200_000)), scratch); (dropped == 0) != (i%10 == 7) {
			t.Fatalf("name %d: rule %d", i, dropped)
		}
	}
	require.Equal(t, 0, rules.Dropped("m99997"))
	require.Equal(t, Kept, rules.Dropped("never7"))
}

func TestDropsNameBehindOtherRules(t *testing.T) {
	configs := parse(t, `regex: "k8s_(.*)", action: labelmap`, `source_labels: [__name__], regex: "old_(.*)", target_label: __name__, replacement: new_$1`,
		`source_labels: [__name__], regex: "a|new_b|old_c", action: drop`)
	rules := New(configs)
	for name, want := range map[string]int{"a": 2, "old_b": 2, "old_c": Kept} {
		require.Equal(t, want, DropsName(configs, name), name)
		rules.Apply(series.FromStrings("__name__", name), &Scratch{})
		require.Equal(t, want, rules.Dropped(name), name)
	}
}

func TestPitfall(t *testing.T) {
	for rule, wrong := range map[string]bool{
		`action: drop`: true, `action: keep, regex: a`: true, `action: labeldrop, regex: ".*"`: true, `action: labelkeep, regex: job`: true,
		`action: labeldrop, regex: pod`: false, `action: drop, source_labels: [a], regex: b`: false,
		`action: drop, source_labels: [a]`: true, `action: keep, source_labels: [a]`: true, `action: drop, source_labels: [a], regex: ".*"`: true,
		`action: drop, source_labels: [__name__], regex: ".+"`: true, `action: drop, source_labels: [a], regex: ".+"`: false,
		`action: drop, source_labels: [a], regex: ""`: false, `source_labels: [a], target_label: b`: false,
	} {
		require.Equal(t, wrong, Pitfall(parse(t, rule)[0], Received) != "", rule)
	}
}
