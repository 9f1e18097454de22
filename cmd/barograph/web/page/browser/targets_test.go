package browser

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/loopback"
)

// Each discovered target can be found, with the reason why it is not scraped.
func TestUnscrapedTargets(t *testing.T) {
	t.Parallel()
	n := newNode(t, fmt.Sprintf(`
scrape_configs:
- job_name: api
  static_configs: [{targets: [%[1]q], labels: {instance: api-10}}, {targets: [%[1]q], labels: {instance: api-1}}]
  relabel_configs: [{source_labels: [instance], regex: api-1, action: drop}]
- job_name: blank
  static_configs: [{targets: [emptied]}]
  relabel_configs: [{target_label: __address__, replacement: ''}]
- job_name: retired
  keep_dropped_targets: 1
  static_configs: [{targets: [old-1, old-2, old-3]}]
  relabel_configs: [{action: drop}]
`, loopback.Address()))
	const text = "document.querySelector('main').innerText"
	w := newTab(t, desk)

	for _, page := range []string{"/targets", "/service-discovery"} {
		w.open(n.url + page)
		w.shows("1 invalid")
		require.Regexp(t, `^invalid blank .*emptied.* the target has no address`, w.rows()[0])
		w.until(`[...document.querySelector('[aria-label="Scrape pool"]').options].map((o) => o.value).join() === ',api,blank,retired'`)

		w.open(n.url + page + "?search=old-3")
		w.shows("2 more dropped targets are not listed or searched")

		w.open(n.url + page + "?pool=gone")
		w.clickText("button", "Clear filters")
		w.until("location.search === ''")
		w.shows("api-10")
	}
	w.open(n.url + "/problems")
	w.shows(`It belongs to the job "blank": the target has no address.`)

	w.open(n.url + "/targets?search=api-1&pool=api")
	w.shows("api-10")
	w.shows("Relabeling dropped 1 other target that matches.")
	require.NotContains(t, w.eval(text), "keep_dropped_targets", "the count is that of another pool")
	w.looks("targets-dropped-hint")
	w.click("main p a")
	w.shows(`rule 1 drops instance =~ "api-1"`)

	// A search only claims that there is no such target if it knows the active and the dropped ones.
	for _, c := range []struct {
		fault         fault
		request, want string
	}{
		{unreachable, "state=dropped", "Not loaded."},
		{incomplete, "state=dropped", "the answer is incomplete"},
		{incomplete, "state=active", "the answer is incomplete"},
	} {
		w.fail(c.fault, c.request)
		w.open(n.url + "/targets?search=nothing")
		w.shows(c.want)
		require.NotContains(t, w.eval(text), "No listed targets match")
	}
}
