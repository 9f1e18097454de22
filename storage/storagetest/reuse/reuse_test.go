package reuse

import (
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

// failures notes that a test has failed, and lets it go on.
type failures struct {
	testing.TB
	failed bool
}

func (f *failures) Errorf(string, ...any) { f.failed = true }
func (f *failures) FailNow()              {}

func TestFindsStaleState(t *testing.T) {
	// Like a list that is emptied only by requests that have elements for it.
	forgetful := func(r *rand.Rand, list *[]int) any {
		if r.IntN(2) == 0 {
			*list = append((*list)[:0], r.Int())
		}
		return []any{r.Int(), *list}
	}
	pool := sync.Pool{New: func() any { return new([]int) }}

	for name, c := range map[string]struct {
		newSubject func() Subject
		fails      bool
	}{
		"no state": {newSubject: func() Subject {
			return func(r *rand.Rand) any { return forgetful(r, new([]int)) }
		}},
		"a scratch value": {fails: true, newSubject: func() Subject {
			list := new([]int)
			return func(r *rand.Rand) any { return forgetful(r, list) }
		}},
		"a pool": {fails: true, newSubject: func() Subject {
			return func(r *rand.Rand) any {
				list := pool.Get().(*[]int)
				defer pool.Put(list)
				return forgetful(r, list)
			}
		}},
		"always the same result": {fails: true, newSubject: func() Subject {
			return func(*rand.Rand) any { return "malformed" }
		}},
	} {
		f := &failures{TB: t}
		Test(f, c.newSubject)
		require.Equal(t, c.fails, f.failed, name)
	}
}
