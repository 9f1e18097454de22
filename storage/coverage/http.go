package coverage

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"

	"github.com/barograph-db/barograph/storage/series"
)

// Header has the Summary of a response's coverage. Releases before 0.6.0 do not send it.
const Header = "X-Barograph-Coverage"

// PartialRemedy ends the error of a request that may succeed with partial_response. barograph import searches errors for it.
const PartialRemedy = "add partial_response=true to accept an incomplete result"

// maxHeaderRuns keeps the header below 2 KiB. Proxies commonly allow 4 KiB for all headers.
const maxHeaderRuns = 8

// Summary is like JSON, but has one entry for each cause, and neither regions nor warnings.
func (c Coverage) Summary() string {
	if c.Complete() {
		return `{"complete":true}`
	}

	var byCause []Missing
	for _, m := range c.Missing {
		byCause = addByCause(byCause, m)
	}

	var entries []jsonMissing
	for _, m := range byCause {
		entries = append(entries, m.encode(maxHeaderRuns))
	}
	return string(marshal(entries))
}

// SetHeaders adds the coverage to a response, and keeps caches from storing an incomplete one.
func (c Coverage) SetHeaders(h http.Header) {
	h.Set(Header, c.Summary())
	if !c.Complete() {
		h.Set("Cache-Control", "no-store")
	}
}

// FromResponse returns the coverage of a successful response. field is its JSON field "coverage", or zero if it has none. The
// warnings are read only if the server has sent neither that field nor the header.
func FromResponse(h http.Header, field Coverage, warnings []string) (Coverage, error) {
	summary := h.Get(Header)
	switch {
	case !field.Complete():
		return field, nil
	case summary == "":
		return FromWarnings(warnings...), nil
	}

	var c Coverage
	if err := json.Unmarshal([]byte(summary), &c); err != nil {
		return Coverage{}, fmt.Errorf("parse the header %s: %w", Header, err)
	}
	return c, nil
}

// olderPhrases identify the warnings of releases before 0.6.0. The first match counts.
var olderPhrases = []struct {
	phrase string
	cause  Cause
}{
	{notComplete + ": region ", RegionDown},
	{", and its standby is asked", RegionDown},
	{", and the cluster that it had replaced is asked", RegionDown},
	{"the response comes from its standby", RegionDown},
	{isolatedWarning, Isolated},
	{maybeIncomplete, Copying},
	{"that a node which is down may still have", OnDownNode},
	{"the size limit of the reachable replicas has deleted samples", Dropped},
	{"may have had the last copy", Lost},
	{"some samples of that time have been deleted or lost", Lost},
	{notComplete, Unreachable},
}

// FromWarnings returns the coverage that the warnings of a release before 0.6.0 describe, without shards and times.
func FromWarnings(warnings ...string) Coverage {
	var missing []Missing
	for _, text := range warnings {
		if strings.HasPrefix(text, "PromQL ") { // These quote label values, which may contain any phrase.
			continue
		}
		for _, older := range olderPhrases {
			if strings.Contains(text, older.phrase) {
				missing = add(missing, Missing{Cause: older.cause, Span: series.Always(), Warning: text})
				break
			}
		}
	}
	return Coverage{missing}
}
