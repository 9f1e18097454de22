package lifetest

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/storage/series"
)

const (
	recordedPrefix = "recorded:"
	// copyRule records samples as they are, and sumRule their sums.
	copyRule, sumRule = recordedPrefix + "copy", recordedPrefix + "sum"

	rulesPath    = "/config/v1/rules/life"
	ruleInterval = 10 * time.Second
	lookback     = 5 * time.Minute
)

// oddRules have results that no other source could send: negative counts, overflows, and more buckets than the limit.
var oddRules = []string{"-$", "$ / 0", "$ * 1e308", "$ - $ offset 1m", "sum by (group) (rate($[5m]))", "avg_over_time($[5m])", "$ >/ 1"}

// record starts a group of rules over an era, and waits for its first results.
func (l *life) record() {
	at := pick(l.generator, l.eras...).Add(time.Duration(l.Int64N(eraLength.Milliseconds())) * time.Millisecond)
	modifier := " @ " + seconds(at.UnixMilli())
	narrow := fmt.Sprintf("%s{group!=%q}", metricName, wideGroup)
	pin := strings.NewReplacer("$[5m]", narrow+"[5m]"+modifier, "$", narrow+modifier)

	group := fmt.Sprintf("name: life\ninterval: %s\nrules:\n", ruleInterval)
	add := func(name, expr string) { group += fmt.Sprintf("- {record: %q, expr: %q}\n", name, expr) }
	for i := range 3 {
		add(fmt.Sprint(recordedPrefix, "odd", i), pin.Replace(pick(l.generator, oddRules...)))
	}
	add(recordedPrefix+"wide", fmt.Sprintf("sum by (group) (last_over_time({__name__=~%q,group=%q}[7d]))", metricName+".*", wideGroup))
	add(sumRule, pin.Replace("sum by (group) ($)"))
	add(copyRule, pin.Replace("$"))
	l.opts.Note("the rules are %s", group)

	l.expectCopies(at.UnixMilli())
	l.succeed(l.anyNode(), typedRequest(rulesPath, "application/yaml", []byte(group)))
	l.awaitRules()
}

// expectCopies notes the results of copyRule, which reads the samples of a time.
func (l *life) expectCopies(t int64) {
	for k, samples := range l.model {
		next, _ := slices.BinarySearchFunc(samples, t+1, byTime)
		if k.name != metricName || k.group == wideGroup || next == 0 {
			continue
		}
		s := samples[next-1].Sample
		if s.Stale() || s.T <= t-lookback.Milliseconds() || histogramDuty(s) != mustAccept || !hasExactFloats(s) {
			continue
		}

		if s.H != nil {
			s.H, s.FH = nil, floatsOf(s)
		}
		rules := source{}
		l.expected[key{name: copyRule, group: k.group, id: k.id}] = expectation{isUntimed: true, candidates: []candidate{rules.candidate(s, true)}}
	}
}

// hasExactFloats reports whether a histogram's counts become floats without rounding.
func hasExactFloats(s series.Sample) bool {
	if s.H == nil {
		return true
	}
	return !slices.ContainsFunc(slices.Concat(countsOf(s, false), countsOf(s, true)), func(count uint64) bool { return count >= 1<<53 })
}

// awaitRules waits for an evaluation. A rule may only fail because a histogram among its results is refused.
func (l *life) awaitRules() {
	type rule struct {
		Name, LastError string
		LastEvaluation  time.Time
	}

	since := time.Now()
	var rules []rule
	l.await("an evaluation of the rules", func() bool {
		var status struct{ Groups []struct{ Rules []rule } }
		l.getJSON(l.anyNode(), "/api/v1/rules", &status)
		if len(status.Groups) == 0 {
			return false
		}
		rules = status.Groups[0].Rules
		return !slices.ContainsFunc(rules, func(r rule) bool { return r.LastEvaluation.Before(since) })
	})

	for _, r := range rules {
		isRefusal := strings.Contains(r.LastError, "bad-histogram") || strings.Contains(r.LastError, "histogram-too-large")
		if r.LastError != "" && !isRefusal {
			l.fail("the rule %s fails: %.2000s", r.Name, r.LastError)
		}
	}
}

func (l *life) stopRecording() {
	l.succeed(l.anyNode(), request{method: http.MethodDelete, path: rulesPath})
}

// checkRecorded requires that the results of a rule were validated like other new samples.
func (l *life) checkRecorded(k key, samples []stored) {
	for _, s := range samples {
		if histogramDuty(s.Sample) == mustRefuse {
			l.fail("%v has a sample that had to be refused: %s", k, describe(s.Sample))
			return
		}
	}
}
