package main

import (
	"encoding/csv"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/coverage"
)

const vectorAnswer = `{"status":"success","data":{"resultType":"vector","result":[
	{"metric":{"__name__":"up","job":"a"},"value":[1000.5,"1"]},
	{"metric":{"__name__":"up","instance":"x\ty"},"value":[1000.5,"NaN"]}]},"warnings":["careful"]}`

func TestQueryInstant(t *testing.T) {
	var form map[string][]string
	url := answering(t, http.StatusOK, vectorAnswer, func(r *http.Request) {
		_ = r.ParseForm()
		form = r.Form
	})
	code, out, errOut := do("query", "instant", "--url="+url, "--time=1000.5", "up")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, []string{"up"}, form["query"])
	require.Equal(t, []string{"1000.5"}, form["time"])
	require.Equal(t, "barograph: warning: careful\n", errOut)
	require.Equal(t, ""+
		"METRIC  INSTANCE  JOB  TIME                    VALUE\n"+
		"up                a    1970-01-01T00:16:40.5Z  1\n"+
		"up      x\\ty           1970-01-01T00:16:40.5Z  NaN\n",
		out)

	_, out, _ = do("query", "instant", "--url="+url, "--format=csv-raw", "up")
	require.Equal(t, "metric,instance,job,time,value\nup,,a,1970-01-01T00:16:40.5Z,1\nup,x\ty,,1970-01-01T00:16:40.5Z,NaN\n", out)

	_, out, _ = do("query", "instant", "--url="+url, "--format=json", "up")
	require.Contains(t, out, `"resultType": "vector"`)
}

func TestQueryRange(t *testing.T) {
	var form map[string][]string
	url := answering(t, http.StatusOK, `{"status":"success","data":{"resultType":"matrix","result":[
		{"metric":{"a":"b"},"values":[[60,"1"],[75,"2"]]},
		{"metric":{},"histograms":[[60,{"count":"2","sum":"3","buckets":[[0,"1","2","2"]]}]]}]}}`, func(r *http.Request) {
		_ = r.ParseForm()
		form = r.Form
	})
	code, out, errOut := do("query", "range", "--url="+url, "--start=1970-01-01T00:01:00Z", "--end=120", "--step=15s", "x")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, []string{"60"}, form["start"])
	require.Equal(t, []string{"120"}, form["end"])
	require.Equal(t, []string{"15"}, form["step"])
	require.Equal(t, ""+
		"A  TIME                  VALUE\n"+
		"b  1970-01-01T00:01:00Z  1\n"+
		"b  1970-01-01T00:01:15Z  2\n"+
		"   1970-01-01T00:01:00Z  Count: 2.000000, Sum: 3.000000, Buckets: [(1,2]:2]\n", out)
}

func TestQueryError(t *testing.T) {
	url := answering(t, http.StatusBadRequest, `{"status":"error","errorType":"bad_data","error":"parse error: no"}`, func(*http.Request) {})
	code, out, errOut := do("query", "instant", "--url="+url, "(")
	require.Equal(t, 1, code)
	require.Empty(t, out)
	require.Equal(t, "barograph: query: bad_data: parse error: no\n", errOut)

	code, _, errOut = do("query", "instant", "--url=http://127.0.0.1:1", "up")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "connection refused")
}

// The server's answer is printed, whatever its status.
func TestQueryShowsWhatTheServerSays(t *testing.T) {
	for _, c := range []struct {
		status     int
		text, want string
	}{
		{http.StatusUnauthorized, "Unauthorized\n", "barograph: query: client error: 401: Unauthorized (set BAROGRAPH_TOKEN, BAROGRAPH_TOKEN_FILE, or BAROGRAPH_USER and BAROGRAPH_PASSWORD)\n"},
		{http.StatusServiceUnavailable, `{"status":"error","errorType":"unavailable","error":"3 shards can't be read"}`, "barograph: query: unavailable: 3 shards can't be read\n"},
		{http.StatusTooManyRequests, `{"status":"error","errorType":"too_many","error":"wait"}`, "barograph: query: too_many: wait\n"},
		{http.StatusBadGateway, "", "barograph: query: server_error: server error: 502\n"},
		{http.StatusBadGateway, strings.Repeat("<p>", 1000), "barograph: query: server error: 502: " + strings.Repeat("<p>", 1000)[:500] + "...\n"},
		{http.StatusOK, "hello", "bad_response"},
	} {
		code, out, errOut := do("query", "instant", "--url="+answering(t, c.status, c.text, func(*http.Request) {}), "up")
		require.Equal(t, 1, code)
		require.Empty(t, out)
		require.Contains(t, errOut, c.want)
	}
}

func TestQueryOfString(t *testing.T) {
	url := answering(t, http.StatusOK, `{"status":"success","data":{"resultType":"string","result":[1000.5,"up"]}}`, func(*http.Request) {})
	code, out, errOut := do("query", "instant", "--url="+url, `"up"`)
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "TIME                    VALUE\n1970-01-01T00:16:40.5Z  up\n", out)
	code, out, errOut = do("query", "instant", "--url="+url, "--format=json", `"up"`)
	require.Equal(t, 0, code, errOut)
	require.JSONEq(t, `{"resultType":"string","result":[1000.5,"up"]}`, out)
}

func TestQueryWithoutResult(t *testing.T) {
	for _, kind := range []string{"vector", "matrix"} {
		url := answering(t, http.StatusOK, `{"status":"success","data":{"resultType":"`+kind+`","result":[]}}`, func(*http.Request) {})
		for format, want := range map[string]string{
			"table": "The result is empty.\n", "csv": "time,value\n", "json": "{\n  \"resultType\": \"" + kind + "\",\n  \"result\": []\n}\n",
		} {
			code, out, errOut := do("query", "range", "--url="+url, "--format="+format, "up")
			require.Equal(t, 0, code, errOut)
			require.Equal(t, want, out)
		}
	}
}

func TestParseRangeDefaults(t *testing.T) {
	now := time.Unix(100_000, 0)
	r, err := parseRange("", "", "", now)
	require.NoError(t, err)
	require.Equal(t, now, r.End)
	require.Equal(t, time.Hour, r.End.Sub(r.Start))
	require.Equal(t, 14*time.Second, r.Step)
	r, err = parseRange("100000", "", "0.5", now)
	require.NoError(t, err)
	require.Equal(t, 500*time.Millisecond, r.Step)
}

func TestCSVHasNoFormulasOfUsers(t *testing.T) {
	const at = "1970-01-01T00:00:01Z"
	rowsOf := func(data, format string) [][]string {
		url := answering(t, http.StatusOK, `{"status":"success","data":`+data+`}`, func(*http.Request) {})
		code, out, errOut := do("query", "instant", "--url="+url, "--format="+format, "m")
		require.Zero(t, code, errOut)
		rows, err := csv.NewReader(strings.NewReader(out)).ReadAll()
		require.NoError(t, err)
		return rows
	}

	const vector = `{"resultType":"vector","result":[{"metric":{"=l":"=1+1"},"value":[1,"-1.5"]},{"metric":{"=l":"a"},"value":[1,"-Inf"]}]}`
	require.Equal(t, [][]string{{`="=l"`, "time", "value"}, {`="=1+1"`, at, "-1.5"}, {"a", at, `="-Inf"`}}, rowsOf(vector, "csv"))
	require.Equal(t, [][]string{{"=l", "time", "value"}, {"=1+1", at, "-1.5"}, {"a", at, "-Inf"}}, rowsOf(vector, "csv-raw"))
}

const explainedAnswer = `{"status":"success","data":{"resultType":"vector","result":[{"metric":{"job":"a"},"value":[1000.5,"1"]}],
	"explain":{"query":"up","node":"n1","start":1000.5,"end":1000.5,"step":0,"took":0.0012,"waited":0.00001,
	"tree":{"expr":"up","by":"columns","reads":[1]},
	"reads":[{"number":1,"what":"series","selector":"{__name__=\"up\"}","start":700.501,"end":1000.5,"epoch":3,
		"parts":[{"node":"n2","shards":"0-3 of 4","start":700.501,"end":1000.5,"asks":[]}]}],"nodes":[]}}}`

func TestQueryExplain(t *testing.T) {
	var asked []string
	url := answering(t, http.StatusOK, explainedAnswer, func(r *http.Request) {
		_ = r.ParseForm()
		asked = append(asked, r.Form.Get("query")+" "+r.Form.Get("explain"))
	})
	const table = "JOB  TIME                    VALUE\na    1970-01-01T00:16:40.5Z  1\n"
	const plan = `
up at 1970-01-01T00:16:40.5Z
answered by n1 in 1.2ms, of which 10µs in the queue

columns  up  read 1

read 1: series of {__name__="up"} from 1970-01-01T00:11:40.501Z to 1970-01-01T00:16:40.5Z at epoch 3
  n2  shards 0-3 of 4
`
	code, out, errOut := do("query", "instant", "--url="+url, "--explain", "up")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, table+plan, out)
	require.Equal(t, []string{"up 1"}, asked)

	code, out, errOut = do("query", "instant", "--url="+url, "--explain", "--format=csv", "up")
	require.Equal(t, 0, code)
	require.Equal(t, "job,time,value\na,1970-01-01T00:16:40.5Z,1\n", out)
	require.Equal(t, plan, errOut)

	code, out, _ = do("query", "instant", "--url="+url, "--explain", "--format=json", "up")
	require.Equal(t, 0, code)
	require.Contains(t, out, `"shards": "0-3 of 4"`)
	require.True(t, strings.HasPrefix(out, "{\n  \"resultType\""), out)

	_, out, _ = do("query", "instant", "--url="+url, "--format=json", "up")
	require.NotContains(t, out, "explain")

	old := answering(t, http.StatusOK, vectorAnswer, func(*http.Request) {})
	code, _, errOut = do("query", "range", "--url="+old, "--explain", "up")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "the server does not explain its answers")
}

const plannedAnswer = `{"status":"success","data":{"resultType":"vector","result":[],
	"plan":{"query":"sum(up)","node":"n1","start":1000.5,"end":1000.5,"step":0,
	"tree":{"expr":"sum(up)","by":"nodes","reads":[1],"else":[{"by":"columns"},{"by":"engine"}]},
	"reads":[{"number":1,"what":"partial results","selector":"{__name__=\"up\"}","start":700.501,"end":1000.5,"epoch":3,
		"parts":[{"node":"n2","shards":"0-3 of 4","start":700.501,"end":1000.5,"asks":[]}]}]}}}`

func TestQueryPlan(t *testing.T) {
	var asked []string
	url := answering(t, http.StatusOK, plannedAnswer, func(r *http.Request) {
		_ = r.ParseForm()
		asked = append(asked, r.Form.Get("query")+" "+r.Form.Get("explain"))
	})
	code, out, errOut := do("query", "instant", "--url="+url, "--plan", "sum(up)")
	require.Equal(t, 0, code, errOut)
	require.Empty(t, errOut, "a plan has no answer, which needs no explanation")
	require.Equal(t, `sum(up) at 1970-01-01T00:16:40.5Z
planned by n1, without reading samples

nodes  sum(up)  read 1, else columns, else engine

read 1: partial results of {__name__="up"} from 1970-01-01T00:11:40.501Z to 1970-01-01T00:16:40.5Z at epoch 3
  n2  shards 0-3 of 4
`, out)
	require.Equal(t, []string{"sum(up) plan"}, asked)

	code, out, _ = do("query", "instant", "--url="+url, "--plan", "--format=json", "sum(up)")
	require.Equal(t, 0, code)
	require.Contains(t, out, `"by": "columns"`)

	old := answering(t, http.StatusOK, vectorAnswer, func(*http.Request) {})
	code, _, errOut = do("query", "range", "--url="+old, "--plan", "up")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "the server does not plan queries without running them")
}

// The reason for an empty answer is printed with it, if the server knows the reason.
func TestQuerySaysWhyEmpty(t *testing.T) {
	knows := true
	var asked url.Values
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.URL.Path != "/prefix/api/v1/status/empty":
			_, _ = io.WriteString(w, `{"status":"success","data":{"resultType":"vector","result":[]}}`)
		case knows:
			_ = r.ParseForm()
			asked = r.Form
			_, _ = io.WriteString(w, `{"status":"success","data":{"selectors":[{"text":"There is no metric named upp.","nearest":["up","ups"]},{"text":"No series of up has job=\"a\".","values":["b"]}]}}`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer http.DefaultTransport.(*http.Transport).CloseIdleConnections()
	defer s.Close()
	code, out, errOut := do("query", "instant", "--url="+s.URL+"/prefix", "--time=1000", "--format=json", "upp + up")
	require.Equal(t, 0, code, errOut)
	require.Equal(t, "{\n  \"resultType\": \"vector\",\n  \"result\": []\n}\n", out)
	require.Equal(t, "barograph: note: There is no metric named upp. Similar names: up, ups.\nbarograph: note: No series of up has job=\"a\". Its values: b.\n", errOut)
	require.Equal(t, "upp + up", asked.Get("query"))
	require.Equal(t, "1970-01-01T00:16:40Z", asked.Get("start"))
	require.Equal(t, asked.Get("start"), asked.Get("end"))

	knows = false
	code, out, errOut = do("query", "range", "--url="+s.URL+"/prefix", "upp")
	require.Equal(t, 0, code)
	require.Equal(t, "The result is empty.\n", out)
	require.Empty(t, errOut)
}

func TestQueryAsksForAPartialResponse(t *testing.T) {
	var asked []string
	refusal := `{"status":"error","errorType":"unavailable","error":"region west is unavailable; ` + coverage.PartialRemedy + `"}`
	url := answering(t, http.StatusServiceUnavailable, refusal, func(r *http.Request) { asked = append(asked, r.FormValue("partial_response")) })

	code, _, errOut := do("query", "instant", "--url="+url, "up")
	require.Equal(t, 1, code)
	require.Contains(t, errOut, "region west is unavailable; add --partial-response")

	do("query", "range", "--url="+url, "--partial-response", "up")
	require.Equal(t, []string{"", "true"}, asked)
}
