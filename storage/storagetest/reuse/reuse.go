package reuse

import (
	"math/rand/v2"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// requests is the number of requests in each test.
const requests = 90

// A Subject makes a random request, handles it, and returns all that can be observed of the result. See Text for how results are
// compared.
type Subject func(r *rand.Rand) any

// Test requires that each request has the same result in a subject that has handled the earlier ones, as in a new subject with empty
// pools.
func Test(t testing.TB, newSubject func() Subject) {
	t.Helper()
	compare(t, newSubject(), func(r *rand.Rand) any { return newSubject()(r) })
}

// TestSequence is Test for a subject whose results depend on earlier requests, such as a store. It handles all requests with one
// subject both times, and only empties the pools.
func TestSequence(t testing.TB, newSubject func() Subject) {
	t.Helper()
	compare(t, newSubject(), newSubject())
}

func compare(t testing.TB, reused, fresh Subject) {
	t.Helper()
	random := func(seed int) *rand.Rand { return rand.New(rand.NewPCG(uint64(seed), 0)) }

	results := make([]string, requests)
	for seed := range results {
		results[seed] = Text(reused(random(seed)))
	}
	for seed, got := range results {
		// The first collection only moves the values of a pool to its victim cache.
		runtime.GC()
		runtime.GC()
		require.Equal(t, Text(fresh(random(seed))), got, "request %d depends on earlier ones", seed)
	}

	slices.Sort(results)
	require.Greater(t, len(slices.Compact(results)), requests/3, "most requests have the same result, so they prove little")
}

// Damage returns a copy of an encoded request. One in six is cut short, and another has a wrong byte, so that their decoding fails half
// way.
func Damage(r *rand.Rand, encoded []byte) []byte {
	damaged := slices.Clone(encoded)
	if len(damaged) == 0 {
		return damaged
	}

	at := r.IntN(len(damaged))
	switch r.IntN(6) {
	case 0:
		damaged = damaged[:at]
	case 1:
		damaged[at] ^= byte(1 + r.IntN(255))
	}
	return damaged
}
