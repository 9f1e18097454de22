package problems

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cmd/barograph/web/refused"
)

// sending returns a client that has tried to write twice, some time apart.
func sending(apart time.Duration) []refused.Client {
	var clients refused.Clients
	for _, at := range []time.Time{now, now.Add(apart)} {
		clients.Record("10.0.0.7:1234", httptest.NewRequest(http.MethodPost, "/api/v1/write", nil), true, at)
	}
	return clients.Recent(now.Add(apart))
}

// Only a client with valid credentials can raise more than information, or one that a node without users turns away.
func TestRefusedWriters(t *testing.T) {
	for name, c := range map[string]struct {
		conditions []Condition
		want       []string
	}{
		"a stranger, briefly":    {strangerConditions(sending(time.Second)), []string{"info clients-refused n1"}},
		"a stranger, repeatedly": {strangerConditions(sending(refused.RetryTime)), []string{"warning writers-refused n1"}},
		"401, briefly":           {deniedConditions(sending(time.Second), nil), nil},
		"401, repeatedly":        {deniedConditions(sending(refused.RetryTime), nil), []string{"info writers-unknown n1"}},
		"403, repeatedly":        {deniedConditions(nil, sending(refused.RetryTime)), []string{"warning writers-forbidden n1"}},
	} {
		k := three()
		k.Status.Nodes[0].Conditions = c.conditions
		require.Equal(t, c.want, ids(k), name)
		if c.want != nil {
			require.Contains(t, text(List(k)), "10.0.0.7", name)
		}
	}
}

func TestBriefRefusalsAreNoProblem(t *testing.T) {
	for _, id := range []string{"queries-refused", "samples-refused"} {
		for span, want := range map[time.Duration]bool{7 * time.Second: false, 55 * time.Second: false, 70 * time.Second: true} {
			var steady Steady
			reported := false
			for passed := time.Duration(0); passed < span+recently; passed += checkInterval {
				reported = reported || len(steady.Look(now.Add(passed), []Problem{{ID: id}})) > 0
			}
			require.Equal(t, want, reported, "%s for %s", id, span)
		}
	}
}
