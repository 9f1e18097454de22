package envelope

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// The texts are those of released endpoints, so they are compared byte for byte.
func TestLayouts(t *testing.T) {
	partial := Failure("bad_data", "a < b")
	partial.Data = 1
	annotated := Success(1, "w")
	annotated.Infos = []string{"i"}

	for name, c := range map[string]struct {
		body any
		want string
	}{
		"success":             {annotated, `{"status":"success","data":1,"warnings":["w"],"infos":["i"]}`},
		"no data":             {Success(nil), `{"status":"success"}`},
		"empty list":          {Success([]int{}), `{"status":"success","data":[]}`},
		"failure":             {Failure("not_found", "no"), `{"status":"error","errorType":"not_found","error":"no"}`},
		"partial":             {partial, `{"status":"error","data":1,"errorType":"bad_data","error":"a \u003c b"}`},
		"sorted success":      {Sorted(annotated), `{"data":1,"infos":["i"],"status":"success","warnings":["w"]}`},
		"sorted without data": {Sorted(Success(nil)), `{"data":null,"status":"success"}`},
		"sorted failure":      {Sorted(Failure("not_found", "no")), `{"error":"no","errorType":"not_found","status":"error"}`},
		"sorted partial":      {Sorted(partial), `{"data":1,"error":"a \u003c b","errorType":"bad_data","status":"error"}`},
		"data last, success":  {DataLast(Success(1)), `{"status":"success","data":1}`},
		"data last, partial":  {DataLast(partial), `{"status":"error","errorType":"bad_data","error":"a \u003c b","data":1}`},
	} {
		t.Run(name, func(t *testing.T) {
			w := httptest.NewRecorder()
			Write(w, http.StatusAccepted, c.body)

			require.Equal(t, http.StatusAccepted, w.Code)
			require.Equal(t, http.Header{"Content-Type": {"application/json"}}, w.Result().Header)
			require.Equal(t, c.want+"\n", w.Body.String())
		})
	}
}

func TestRespondAndRefuse(t *testing.T) {
	header := http.Header{"Content-Type": {"application/json"}, "X-Content-Type-Options": {"nosniff"}}

	w := httptest.NewRecorder()
	Respond(w, "d", "w")
	require.Equal(t, http.StatusOK, w.Code)
	require.Equal(t, header, w.Result().Header)
	require.Equal(t, `{"status":"success","data":"d","warnings":["w"]}`+"\n", w.Body.String())

	w = httptest.NewRecorder()
	Refuse(w, http.StatusNotFound, "not_found", errors.New("no"))
	require.Equal(t, http.StatusNotFound, w.Code)
	require.Equal(t, header, w.Result().Header)
	require.Equal(t, `{"status":"error","errorType":"not_found","error":"no"}`+"\n", w.Body.String())
}
