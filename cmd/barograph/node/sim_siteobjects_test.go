package node

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"time"
)

// siteObjects has the names of what users have created and not deleted. Each stands for a rule group, a silence, a pushed group
// and a series.
type siteObjects struct {
	names   []string
	created int
	// replicated is the number of names, from the first, that both sites had at the last check.
	replicated int
	// surviving has the pushed groups that were deleted only at a site that has lost its role.
	surviving []string
}

func longSilence(alert string) string {
	return fmt.Sprintf(`{"matchers":[{"name":"alertname","value":%q}],"endsAt":%q}`, alert, time.Now().AddDate(1, 0, 0).Format(time.RFC3339))
}

func (m *twoSites) installObjects() {
	m.post(m.primary, "/api/v2/silences", longSilence("Silenced"))
	m.post(m.primary, "/config/v1/rules/team", siteAPIRules)
	m.changeObjects(m.primary)
	m.changeObjects(m.primary)
	m.flipAlert(m.primary)
}

// changeObjects creates one object of each kind at a site, and deletes one that both sites have.
func (m *twoSites) changeObjects(s *simSite) {
	o := &m.objects
	o.created++
	name := fmt.Sprint("object", o.created)
	o.names = append(o.names, name)
	m.post(s, "/config/v1/rules/objects", fmt.Sprintf("{name: %s, rules: [{alert: Never, expr: vector(0) > 1}]}", name))
	m.post(s, "/api/v2/silences", longSilence(name))
	m.post(s, "/metrics/job/"+name, "object_pushed 1\n")
	m.post(s, "/api/v1/import/prometheus", fmt.Sprintf("object_stored{job=%q} 1 %d\n", name, time.Now().Add(-m.between(0, oneDay)).UnixMilli()))
	if o.replicated == 0 {
		return
	}

	name, o.names = o.names[0], o.names[1:]
	o.replicated--
	silences, err := activeSilences(s.nodes[0])
	m.must("list the silences", err)
	m.send(s, http.MethodDelete, "/config/v1/rules/objects/"+name, "")
	m.send(s, http.MethodDelete, "/api/v2/silence/"+silences[name], "")
	m.send(s, http.MethodDelete, "/metrics/job/"+name, "")
	m.post(s, fmt.Sprintf("/api/v1/admin/tsdb/delete_series?match[]=object_stored{job=%q}&start=%d", name, m.began.Add(-oneDay).Unix()), "")
}

// changeObjectsUnseen is changeObjects at a primary that the other site will not read again before a merge.
func (m *twoSites) changeObjectsUnseen(s *simSite) {
	if o := &m.objects; o.replicated > 0 {
		o.surviving = append(o.surviving, o.names[0])
	}
	m.changeObjects(s)
}

// deleteSurvivingGroups does what a merge leaves to the user: it never ends a pushed group that the winner has been repeating.
func (m *twoSites) deleteSurvivingGroups() {
	for _, name := range m.objects.surviving {
		m.send(m.primary, http.MethodDelete, "/metrics/job/"+name, "")
	}
	m.objects.surviving = nil
}

// activeSilences returns the IDs of the silences of objects, by their names.
func activeSilences(n *simNode) (map[string]string, error) {
	var all []struct {
		ID       string
		Status   struct{ State string }
		Matchers []struct{ Value string }
	}
	err := n.request(http.MethodGet, "/api/v2/silences", "", &all)

	ids := map[string]string{}
	for _, s := range all {
		if name := s.Matchers[0].Value; s.Status.State == "active" && name != "Silenced" {
			ids[name] = s.ID
		}
	}
	return ids, err
}

// objectGroups returns the names of the rule groups of objects.
func objectGroups(n *simNode) (names []string, _ error) {
	var rules struct {
		Data struct{ Groups []struct{ Name, File string } }
	}
	err := n.request(http.MethodGet, "/api/v1/rules", "", &rules)
	for _, g := range rules.Data.Groups {
		if g.File == "objects" {
			names = append(names, g.Name)
		}
	}
	return names, err
}

// compareObjects checks that a node has exactly the rule groups, silences and series that it should.
func (m *twoSites) compareObjects(n *simNode, p period) error {
	groups, rulesErr := objectGroups(n)
	silences, silencesErr := activeSilences(n)
	return errors.Join(
		rulesErr, m.objects.compare("rule groups of "+n.name, groups),
		silencesErr, m.objects.compare("silences of "+n.name, slices.Collect(maps.Keys(silences))),
		m.compareJobs(n, "object_stored", p),
	)
}

// compareJobs checks that exactly the objects that exist have samples of a metric in a period.
func (m *twoSites) compareJobs(n *simNode, metric string, p period) error {
	matrix, err := m.readPeriod(n, metric, p)
	var jobs []string
	for _, s := range matrix {
		jobs = append(jobs, string(s.Metric["job"]))
	}
	return errors.Join(err, m.objects.compare("jobs of "+metric+" on "+n.name, jobs))
}

func (o *siteObjects) compare(what string, got []string) error {
	slices.Sort(got)
	if want := slices.Sorted(slices.Values(o.names)); !slices.Equal(got, want) {
		return fmt.Errorf("the %s are %v instead of %v", what, got, want)
	}
	return nil
}
