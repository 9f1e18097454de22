package dedup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/ingest"
	"github.com/barograph-db/barograph/storage/scope"
	"github.com/barograph-db/barograph/storage/storagetest/bubble"
)

// directory implements scope.Directory for users that a test may remove.
type directory struct{ sync.Map }

func (*directory) Limited() []*scope.User { return nil }

func (d *directory) ByOwner(owner string) (*scope.User, bool) {
	u, _ := d.Load(owner)
	user, ok := u.(*scope.User)
	return user, ok
}

func userOfTeam(name string) *scope.User {
	return &scope.User{Name: name, Scope: scope.New(labels.FromStrings("team", name), nil)}
}

func (c *nodes) sendAs(u *scope.User, replica string) *httptest.ResponseRecorder {
	return post(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c.doors[0].ServeHTTP(w, r.WithContext(scope.WithUser(r.Context(), u)))
	}), "", scraped(c.t, replica, time.Now().UnixMilli()))
}

// replicasOf returns the replica of each stored sample of a team.
func (c *nodes) replicasOf(team string) (replicas string) {
	c.store.mu.Lock()
	defer c.store.mu.Unlock()
	for _, s := range c.store.samples[fmt.Sprintf(`{__name__="x1", cluster="p", team=%q}`, team)] {
		replicas += string('a' + rune(int64(s.v)&1))
	}
	return replicas
}

func TestScopesHaveTheirOwnPairs(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		users, red, blue := &directory{}, userOfTeam("red"), userOfTeam("blue")
		users.Store("red", red)
		users.Store("blue", blue)
		c := newNodes(t, 1, Options{Users: func() scope.Directory { return users }})
		defer c.stop()
		send := func(u *scope.User, replica string) { require.Equal(t, http.StatusNoContent, c.sendAs(u, replica).Code) }
		send(nil, "a")
		send(red, "b")
		send(blue, "a")
		time.Sleep(15 * time.Second)
		send(red, "a")
		send(blue, "b")
		require.Equal(t, []string{"a", "b", "a"}, []string{c.stored(), c.replicasOf("red"), c.replicasOf("blue")})
		require.NotZero(t, c.tables[0].get("p").seq, "the name of a pair without a scope is its cluster label")
		m := c.list[0].metrics
		require.EqualValues(t, 3, testutil.ToFloat64(m.left.WithLabelValues("red/p")))
		require.Zero(t, testutil.ToFloat64(m.left.WithLabelValues("p")))

		snapshot, err := c.tables[0].Snapshot()
		require.NoError(t, err)
		restored := NewTable()
		require.NoError(t, restored.Restore(snapshot))
		require.Equal(t, 3, restored.len())

		users.Delete("blue")
		time.Sleep(time.Minute) // Both standbys are elected, and their buffered requests are due.
		require.Equal(t, []string{"a", "ba", "a"}, []string{c.stored(), c.replicasOf("red"), c.replicasOf("blue")})
		require.EqualValues(t, 1, testutil.ToFloat64(m.givenUp))
		require.Zero(t, c.keptBytes())
	})
}

func TestScopeLeavesPairsForOthers(t *testing.T) {
	s := terms{pairs: map[string]term{}}
	fill := func(id ingest.ScopeID) (n int) {
		for ; ; n++ {
			if st, _ := s.hold(election{pair: fmt.Sprint(string(appendScopePrefix(nil, id)), n), replica: "a", most: 100}); st != taken {
				return n
			}
		}
	}
	require.Equal(t, []int{50, 25, 25}, []int{fill(ingest.ScopeID{1}), fill(ingest.ScopeID{2}), fill(ingest.ScopeID{})})
}

func TestFullBufferCostsTheLargestUser(t *testing.T) {
	var r keeper
	m := newMetrics(nil, nil)
	r.add(&kept{user: "quiet"}, 10*keptOverhead, m)
	for i := range int64(100) {
		r.add(&kept{user: "loud", came: 1 + i}, 10*keptOverhead, m)
	}
	all := r.all()
	require.Len(t, all, 10)
	require.Equal(t, "quiet", all[0].user)
	require.EqualValues(t, 92, all[1].came)
	r.tidy()
	require.Zero(t, r.size())
	require.Empty(t, r.mu.queues)
}
