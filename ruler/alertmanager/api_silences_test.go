package alertmanager

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/protocol"
)

func TestParseMatchers(t *testing.T) {
	for text, want := range map[string][]string{
		``:                                    nil,
		`url=/?a=b c= "d=e"`:                  {"url = /?a=b", "c = d=e"},
		`{job="a b", x!=""}`:                  {"job = a b", "x != "},
		` job = api  host.name=~web-.* ,`:     {"job = api", "host.name =~ web-.*"},
		`host=~"\bweb-10\b" a!~"1\.2"`:        {`host =~ \bweb-10\b`, `a !~ 1\.2`},
		`a="D:\backup" b="C:\temp" c=C:\new`:  {`a = D:\backup`, `b = C:\temp`, `c = C:\new`},
		`a="C:\\new" b="C:\users" c="\ud83d"`: {`a = C:\new`, `b = C:\users`, `c = \ud83d`},
		`"a b="="x\"\\n\n\u0009}", 名称="{,}"`:  {"a b= = x\"\\n\n\t}", "名称 = {,}"},
	} {
		all, err := parseMatchers(text)
		require.NoError(t, err, text)
		var got []string
		for _, m := range all {
			got = append(got, fmt.Sprintf("%s %s %s", m.Name, m.matchType(), m.Value))
		}
		require.Equal(t, want, got, text)
	}

	for text, want := range map[string]string{
		`job`: "not a matcher", `job=`: "not a matcher", `a="b`: "not a matcher", `=b`: "not a matcher", `a="b"c`: "not a matcher",
		`host='web-10'`: "double quotes", `host=“web-10”`: "double quotes", `host==web`: "double quotes",
		`host= team=ops`: "host= has no value", `host=~ team!~ops`: "host=~ has no value",
		"a=\xff": "UTF-8", strings.Repeat("a=b ", maxMatchers+1): "more than",
	} {
		_, err := parseMatchers(text)
		require.ErrorContains(t, err, want, text)
	}
}

// save posts a silence that ends in an hour, unless the fields say otherwise.
func (r *rig) save(user string, fields map[string]any) (status int, saved savedSilence) {
	body := map[string]any{"endsAt": time.Now().Add(time.Hour)}
	maps.Copy(body, fields)
	status, text := r.do(user, http.MethodPost, "silences", jsonOf(body))
	if status == http.StatusOK {
		require.NoError(r.t, json.Unmarshal([]byte(text), &saved))
	}
	return status, saved
}

var awkwardValues = []string{
	"web-10", "web-100", `D:\backup`, `C:\temp`, `C:\new`, "C:\temp", "two\nlines", `say "hi"`, `it's`, `a\`, `\\host\share`,
	"a,b", "{a}", " a ", "数据库", "сервер", "خادم", "🔥", `\u0041`, "A",
}

// typeMatcher returns a matcher as somebody might type it. If it is typed with care, want is what it means.
func typeMatcher(rng *rand.Rand) (text string, want *labels.Matcher) {
	pick := func(all ...string) string { return all[rng.IntN(len(all))] }
	name, value, kind := pick("value", "value", "名称", "team"), pick(awkwardValues...), labels.MatchType(rng.IntN(4))
	if name == "team" {
		value = pick("blue", "green")
	}
	if kind >= labels.MatchRegexp {
		value = pick(regexp.QuoteMeta(value), regexp.QuoteMeta(value)+"|.*a.*", `\bweb-10\b`, `\p{Han}+`, ".*", ".+")
	}
	if rng.IntN(3) == 0 {
		quote := pick(`"`, `"`, `'`, ``)
		return name + kind.String() + quote + value + quote, nil
	}
	escaped := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\t", `\u0009`).Replace(value)
	return name + kind.String() + `"` + escaped + `"`, labels.MustNewMatcher(kind, name, value)
}

// typeMatchers is typeMatcher for several. want is nil unless all are typed with care.
func typeMatchers(rng *rand.Rand) (text string, want []*labels.Matcher) {
	for range 1 + rng.IntN(2) {
		one, m := typeMatcher(rng)
		text, want = text+one+[]string{" ", ", "}[rng.IntN(2)], append(want, m)
	}
	if slices.Contains(want, nil) {
		return text, nil
	}
	return text, want
}

func TestPreviewEqualsWhatIsMuted(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		rng := rand.New(rand.NewPCG(1, 2))
		owners := []string{"", "admin", "blue", "green", "both", "tenants/blue", "tenants/green"}
		for i, value := range slices.Concat(awkwardValues, awkwardValues) {
			owner, team := owners[i%len(owners)], []string{"blue", "green"}[i%2]
			ls := map[string]string{"alertname": "A", "id": fmt.Sprint(i), "value": value, "名称": awkwardValues[rng.IntN(len(awkwardValues))]}
			if owner == "" || owner == "admin" || owner == "both" { // The others have a forced team.
				ls["team"] = team
			}
			r.must(owner, http.MethodPost, "alerts", jsonOf([]any{map[string]any{"labels": ls}}))
		}

		var refused, muting int
		for i := range 126 {
			// In turn, the owner creates a silence, an administrator edits the owner's, or recreates it after its end.
			owner := owners[i%len(owners)]
			editor, old := owner, ""
			if i%3 > 0 {
				editor, old = "admin", r.silence(owner, "id", "none", time.Hour)
			}
			if i%3 == 2 {
				r.must(owner, http.MethodDelete, "silence/"+old, "")
			}

			text, meant := typeMatchers(rng)
			shown := get[preview](r, editor, "silences/preview?"+url.Values{"matchersText": {text}, "id": {old}}.Encode())
			status, saved := r.save(editor, map[string]any{"matchersText": text, "id": old})
			if shown.Problem != "" {
				require.Equal(r.t, http.StatusBadRequest, status, text)
				refused++
				continue
			}
			require.Equal(r.t, http.StatusOK, status, text)
			require.Equal(r.t, rigUsers[owner].Owner(), shown.Owner)
			require.Equal(r.t, shown.Owner, get[shownSilence](r, "", "silence/"+saved.ID).Owner)

			muted := []previewedAlert{}
			for _, a := range get[[]shownAlert](r, "", "alerts?active=false") {
				if slices.Contains(a.Status.SilencedBy, saved.ID) {
					muted = append(muted, previewedAlert{a.ID, a.Labels})
				}
			}
			require.ElementsMatch(r.t, muted, shown.Alerts, "%q types %s for %q", editor, text, owner)
			require.Len(r.t, muted, shown.Total)
			if meant != nil {
				intended := slices.DeleteFunc(get[[]shownAlert](r, owner, "alerts"), func(a shownAlert) bool { return !matches(meant, a.Labels) })
				require.Len(r.t, muted, len(intended), "%q types %s for %q", editor, text, owner)
			}
			muting += min(len(muted), 1)
			r.must(editor, http.MethodDelete, "silence/"+saved.ID, "")
		}
		require.Greater(r.t, refused, 5)
		require.Greater(r.t, muting, 40)
	})
}

func TestPreviewOfManyAlertsAndOfAnothersSilence(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		for i := range maxPreviewed + 1 {
			r.fire(fmt.Sprint(i))
		}
		shown := get[preview](r, "", "silences/preview?matchersText=alertname=A")
		require.Equal(r.t, maxPreviewed+1, shown.Total)
		require.Len(r.t, shown.Alerts, maxPreviewed)

		status, _ := r.do("blue", http.MethodGet, "silences/preview?matchersText=a=b&id="+r.silence("green", "a", "b", time.Hour), "")
		require.Equal(r.t, http.StatusNotFound, status)
	})
}

func TestPreviewNamesAnIdenticalSilence(t *testing.T) {
	inRig(t, basic, func(r *rig) {
		identical := func(user, matchers, id string) string {
			return get[preview](r, user, "silences/preview?"+url.Values{"matchersText": {matchers}, "id": {id}}.Encode()).Identical
		}
		_, saved := r.save("blue", map[string]any{"matchersText": "a=1 b=2"})
		require.Equal(r.t, saved.ID, identical("blue", "b=2 a=1", ""))
		require.Empty(r.t, identical("blue", "a=1", ""))
		require.Empty(r.t, identical("blue", "a=1 b=2 c=3", ""))
		require.Empty(r.t, identical("blue", "a=1 b=2", saved.ID), "itself")
		require.Empty(r.t, identical("green", "a=1 b=2", ""), "another owner's")
		r.must("blue", http.MethodDelete, "silence/"+saved.ID, "")
		require.Empty(r.t, identical("blue", "a=1 b=2", ""), "an ended one")
	})
}

func TestChangesOfSilencesHappenOnce(t *testing.T) {
	for name, version := range map[string]uint8{"finalized": protocol.Current, "not finalized": protocol.GuardedSilences - 1} {
		t.Run(name, func(t *testing.T) {
			inRig(t, basic, func(r *rig) {
				r.cluster.SetVersion(version)
				active := func() []shownSilence { return get[[]shownSilence](r, "", "silences?expired=false") }
				edit := func(old shownSilence, matchers, comment string) int {
					time.Sleep(time.Second)
					status, _ := r.save("admin", map[string]any{
						"id": old.ID, "ifUpdatedAt": old.UpdatedAt, "startsAt": old.StartsAt, "endsAt": old.EndsAt, "matchersText": matchers, "comment": comment,
					})
					return status
				}

				// A request is repeated, also by another owner.
				request := map[string]any{"matchersText": "id=a", "requestKey": "key"}
				_, first := r.save("", request)
				_, second := r.save("", request)
				require.False(r.t, first.Repeated)
				require.Equal(r.t, savedSilence{ID: first.ID, Repeated: true}, second)
				_, foreign := r.save("blue", request)
				require.NotEqual(r.t, first.ID, foreign.ID)

				// Only a strict request minds that a silence has ended already.
				r.must("blue", http.MethodDelete, "silence/"+foreign.ID+"?strict=true", "")
				r.must("blue", http.MethodDelete, "silence/"+foreign.ID, "")
				status, _ := r.do("blue", http.MethodDelete, "silence/"+foreign.ID+"?strict=true", "")
				require.Equal(r.t, http.StatusConflict, status)

				// Two people edit the same version.
				opened := active()[0]
				require.Equal(r.t, http.StatusOK, edit(opened, "id=a", "first"))
				require.Equal(r.t, http.StatusConflict, edit(opened, "id=a", "second"))
				require.Equal(r.t, http.StatusOK, edit(opened, "id=a", "first"), "a retry")
				opened.Comment = "first"
				require.Equal(r.t, opened.postedSilence, active()[0].postedSilence)

				// The silence is replaced, and its successor runs out.
				opened = active()[0]
				require.Equal(r.t, http.StatusOK, edit(opened, "id=a job=db", "narrower"))
				require.Equal(r.t, http.StatusConflict, edit(opened, "id=a", "wider"))
				require.Len(r.t, active(), 1)
				opened = active()[0]
				time.Sleep(time.Hour)
				opened.EndsAt = timestamp(time.Now().Add(time.Hour).UnixMilli())
				require.Equal(r.t, http.StatusConflict, edit(opened, "id=a job=db", "too late"))
				require.Empty(r.t, active())

				// Without the condition, an ended silence is recreated, as amtool expects.
				r.must("", http.MethodPost, "silences", jsonOf(opened))
				require.Len(r.t, active(), 1)

				r.fire("b")
				for range 2 {
					r.must("", http.MethodPost, "acknowledgements", jsonOf(map[string]any{"alert": r.alert("", "b").ID}))
				}
				require.Len(r.t, r.alert("", "b").Status.SilencedBy, 1)
			})
		})
	}
}
