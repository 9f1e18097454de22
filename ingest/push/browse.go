package push

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster/peers"
	"github.com/barograph-db/barograph/ingest/push/grouping"
	"github.com/barograph-db/barograph/ingest/push/internal/expose"
	"github.com/barograph-db/barograph/storage/base/envelope"
	"github.com/barograph-db/barograph/storage/scope"
)

const (
	// browseMethod asks a node for a page of its groups, or for the series of one.
	browseMethod = "push.Browse"
	// browseTimeout is the timeout for all nodes together.
	browseTimeout = 10 * time.Second
	// defaultPageGroups is the default size of a page of groups. maxPageItems is the most groups or series in a response.
	defaultPageGroups = 100
	maxPageItems      = 1000
	// maxSearchBytes limits the text that is searched for.
	maxSearchBytes = 256
	// maxPageBytes limits the response of another node.
	maxPageBytes = 32 << 20
)

// browseRequest selects a page of groups, or with Group the series of one.
type browseRequest struct {
	Scope  []byte `json:"scope,omitempty"`
	Group  []byte `json:"group,omitempty"`
	Search string `json:"search,omitempty"`
	After  string `json:"after,omitempty"`
	Limit  int    `json:"limit"`
}

// browsed is the response of one node.
type browsed struct {
	Groups []expose.GroupSummary `json:"groups"`
	// Total is the number of groups that match the search, and More is set if some of them follow the page.
	Total int  `json:"total"`
	More  bool `json:"more"`
	// Series are the first ones of browseRequest.Group.
	Series []expose.SeriesSummary `json:"series"`
}

// bytes returns the memory for a response.
func (b *browsed) bytes() (n int64) {
	for _, g := range b.Groups {
		n += g.Bytes()
	}
	for _, s := range b.Series {
		n += s.Bytes()
	}
	return n
}

// Browser serves the pushed groups of all nodes in pages, within the scope of the user.
type Browser struct {
	// Gateway is nil on a standby, which accepts no pushes.
	Gateway *Gateway
	// Cluster is nil on a standalone node.
	Cluster *Cluster
}

// ServeGroups serves /api/v1/pushed_groups.
func (b Browser) ServeGroups(w http.ResponseWriter, r *http.Request) {
	q := browseRequest{Search: r.URL.Query().Get("search"), After: r.URL.Query().Get("after")}
	var err error
	if q.Limit, err = pageLimit(r, defaultPageGroups); err == nil && len(q.Search) > maxSearchBytes {
		err = fmt.Errorf("search must not be longer than %d bytes", maxSearchBytes)
	}
	if err != nil {
		respondError(w, http.StatusBadRequest, "bad_data", err)
		return
	}
	page := struct {
		Groups []expose.GroupSummary `json:"groups"`
		Total  int                   `json:"total"`
		Next   string                `json:"next,omitempty"`
	}{Groups: []expose.GroupSummary{}}
	if b.Gateway == nil {
		respond(w, page, "this node belongs to a standby, which accepts no pushes; the region itself lists the groups")
		return
	}
	ctx, release := b.Gateway.accounted(r.Context())
	defer release()
	parts, missing := b.gather(ctx, q)
	if b.refuse(w, missing) {
		return
	}
	more := false
	for _, p := range parts {
		page.Groups, page.Total, more = append(page.Groups, p.Groups...), page.Total+p.Total, more || p.More
	}
	// While a group moves, two nodes list it, and the latest push counts.
	slices.SortFunc(page.Groups, func(a, b expose.GroupSummary) int {
		return cmp.Or(cmp.Compare(a.Path, b.Path), b.LastPush.Compare(a.LastPush))
	})
	listed := len(page.Groups)
	page.Groups = slices.CompactFunc(page.Groups, func(a, b expose.GroupSummary) bool { return a.Path == b.Path })
	page.Total -= listed - len(page.Groups)
	if len(page.Groups) > q.Limit || more && len(page.Groups) == q.Limit {
		page.Groups, page.Next = page.Groups[:q.Limit], page.Groups[q.Limit-1].Path
	}
	if missing != nil {
		respond(w, page, missing.Error())
		return
	}
	respond(w, page)
}

// ServeSeries serves /api/v1/pushed_groups/series.
func (b Browser) ServeSeries(w http.ResponseWriter, r *http.Request) {
	notFound := errors.New("there is no such pushed group")
	if b.Gateway == nil {
		respondError(w, http.StatusNotFound, "not_found", notFound)
		return
	}
	limit, err := pageLimit(r, maxPageItems)
	var key grouping.Group
	if err == nil {
		key, err = grouping.Parse("/metrics/"+r.URL.Query().Get("path"), b.Gateway.settings.Load().UTF8Names)
	}
	if err != nil {
		respondError(w, http.StatusBadRequest, "bad_data", err)
		return
	}
	ctx, release := b.Gateway.accounted(r.Context())
	defer release()
	parts, missing := b.gather(ctx, browseRequest{Group: []byte(key), Limit: limit})
	if b.refuse(w, missing) {
		return
	}
	parts = slices.DeleteFunc(parts, func(p browsed) bool { return len(p.Groups) == 0 })
	switch {
	case len(parts) > 0:
		p := slices.MaxFunc(parts, func(a, b browsed) int { return a.Groups[0].LastPush.Compare(b.Groups[0].LastPush) })
		respond(w, struct {
			Series []expose.SeriesSummary `json:"series"`
			Total  int                    `json:"total"`
		}{append([]expose.SeriesSummary{}, p.Series...), p.Groups[0].Series})
	case missing != nil:
		respondError(w, http.StatusServiceUnavailable, "unavailable", missing)
	default:
		respondError(w, http.StatusNotFound, "not_found", notFound)
	}
}

// refuse responds with an error of gather if this node lacks the memory for the response, and reports whether it has.
func (b Browser) refuse(w http.ResponseWriter, err error) bool {
	if hurry(w); !errors.Is(err, errMemory) {
		return false
	}
	respondError(w, b.Gateway.statusOf(err), "unavailable", err)
	return true
}

func pageLimit(r *http.Request, missing int) (int, error) {
	text := r.URL.Query().Get("limit")
	if text == "" {
		return missing, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > maxPageItems {
		return 0, fmt.Errorf("limit must be a number from 1 to %d", maxPageItems)
	}
	return n, nil
}

func respondError(w http.ResponseWriter, status int, errorType string, err error) {
	envelope.Write(w, status, envelope.Sorted(envelope.Failure(errorType, err.Error())))
}

// gather returns the responses of all nodes. The error says that some are missing, and why, unless the user has a scope.
func (b Browser) gather(ctx context.Context, q browseRequest) (parts []browsed, err error) {
	ctx, cancel := context.WithTimeout(ctx, browseTimeout)
	defer cancel()
	q.Scope = grouping.EncodeScope(scope.Of(ctx))
	own, err := b.Gateway.browse(ctx, q)
	if errors.Is(err, errMemory) {
		return nil, err
	} else if err == nil {
		parts = []browsed{own}
	}
	if b.Cluster != nil {
		others, othersErr := peers.GatherJSON[browsed](ctx, b.Cluster.peers, browseMethod, q)
		for i := range others {
			if err := take(ctx, others[i].bytes()); err != nil {
				return nil, err
			}
		}
		parts, err = append(parts, others...), errors.Join(err, othersErr, b.Cluster.checkMajority())
	}
	const incomplete = "some pushed groups may be missing"
	switch {
	case err == nil:
		return parts, nil
	case scope.Of(ctx) != nil:
		return parts, errors.New(incomplete)
	}
	return parts, fmt.Errorf("%s: %w", incomplete, err)
}

// serveBrowse responds to another node. A node that accepts no pushes yet has no groups.
func (c *Cluster) serveBrowse(ctx context.Context, q browseRequest) (browsed, error) {
	if g := c.gateway.Load(); g != nil {
		ctx, release := g.accounted(ctx)
		defer release()
		return g.browse(ctx, q)
	}
	return browsed{}, nil
}

// browse returns this node's part of a response. It searches the labels of all groups, but opens only those of the page.
func (g *Gateway) browse(ctx context.Context, q browseRequest) (res browsed, err error) {
	s, err := g.scopes.decode(q.Scope)
	if err != nil {
		return res, err
	}
	ctx, q.Limit = onBehalfOf(ctx, s), min(q.Limit, maxPageItems)
	var keys []grouping.Group
	if key := grouping.Group(q.Group); key == "" {
		keys = g.keys(s)
	} else if g.find(key) != nil && keyWithin(key, s) {
		keys = append(keys, key)
	}

	type candidate struct {
		key  grouping.Group
		path string
	}
	const candidateBytes = 80
	var candidates []candidate
	words, utf8Names := strings.Fields(strings.ToLower(q.Search)), g.settings.Load().UTF8Names
	for _, key := range keys {
		if !hasWords(key, words) {
			continue
		}
		res.Total++
		if path := key.Path(utf8Names); path > q.After {
			if err := take(ctx, int64(candidateBytes+len(path))); err != nil {
				return res, err
			}
			candidates = append(candidates, candidate{key, path})
		}
	}
	slices.SortFunc(candidates, func(a, b candidate) int { return cmp.Compare(a.path, b.path) })
	for _, c := range candidates {
		if res.More = len(res.Groups) >= q.Limit; res.More {
			break
		}
		snapshot, err := g.snapshot(ctx, c.key, JSONListing)
		if err != nil {
			return res, err
		}
		if snapshot == nil { // It is gone, or has series outside the scope.
			res.Total--
			continue
		}

		summary := expose.SummarizeGroup(snapshot, c.path)
		if r := snapshot.Refusal; r != nil && (s == nil || s.Key() == r.Scope.Key()) {
			summary.FailureReason = r.Reason
		}
		res.Groups = append(res.Groups, summary)
		if err = take(ctx, summary.Bytes()); err == nil && len(q.Group) > 0 {
			res.Series, err = expose.SummarizeSeries(snapshot, q.Limit, taker(ctx))
		}
		if err != nil {
			return res, err
		}
	}
	return res, nil
}

// hasWords reports whether the labels of a group, written as a selector in lower case, contain all words.
func hasWords(key grouping.Group, words []string) bool {
	if len(words) == 0 {
		return true
	}
	text := strings.ToLower(key.String())
	return !slices.ContainsFunc(words, func(word string) bool { return !strings.Contains(text, word) })
}
