package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
)

// The clicks of these tests hit their element on a page whose layout keeps changing.
func TestClickHitsItsElement(t *testing.T) {
	t.Parallel()
	for name, script := range map[string]string{
		"within a script": `const work = () => {
			banner.hidden = false
			banner.getBoundingClientRect()
			banner.hidden = true
			setTimeout(work)
		}
		work()`,
		"after a response": `const poll = () => fetch('/').then(() => {
			banner.hidden = !banner.hidden
			poll()
		})
		poll()`,
	} {
		t.Run(name, func(t *testing.T) {
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				fmt.Fprintf(w, `<!DOCTYPE html><main><div id="banner" style="height: 100px" hidden></div>
					<button onclick="this.textContent++">0</button></main><script>%s</script>`, script)
			}))
			t.Cleanup(server.Close)
			w := newTab(t, desk)
			w.open(server.URL)

			const clicks = 5
			for range clicks {
				w.clickAtOnce("button")
			}
			require.Equal(t, fmt.Sprint(clicks), w.eval("document.querySelector('button').textContent"))
		})
	}
}
