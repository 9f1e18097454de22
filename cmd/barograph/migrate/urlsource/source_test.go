package urlsource

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/chunk"
	"github.com/barograph-db/barograph/storage/series"
)

func discard(labels.Labels, []chunk.Chunk) error { return nil }

func TestRequestsAreDividedToFitTheLimits(t *testing.T) {
	for name, limit := range map[string]func(*fake){
		"none":                          func(*fake) {},
		"samples":                       func(f *fake) { f.maxSamples = 1000 },
		"samples, in less than an hour": func(f *fake) { f.maxSamples = 100 },
		"series":                        func(f *fake) { f.maxSeries = 10 },
		"series of one metric":          func(f *fake) { f.maxSeries = 2 },
	} {
		for _, samplesOnly := range []bool{false, true} {
			t.Run(fmt.Sprint(name, "/samplesOnly=", samplesOnly), func(t *testing.T) {
				f := newFake(4, 5)
				f.samplesOnly = samplesOnly
				limit(f)
				s, err := f.open(t, Options{})
				require.NoError(t, err)
				f.requireAll(t, s)
			})
		}
	}
}

func TestDivisionIsKeptForTheNextDay(t *testing.T) {
	f := newFake(8, 1)
	f.maxSeries = 1
	s, err := f.open(t, Options{})
	require.NoError(t, err)
	f.requireAll(t, s)

	f.requests.Store(0)
	f.requireAll(t, s)
	require.EqualValues(t, len(f.series), f.requests.Load())
}

func TestLimitThatNoRequestFits(t *testing.T) {
	f := newFake(2, 2)
	f.maxSeries = 0
	s, err := f.open(t, Options{})
	require.NoError(t, err)
	require.ErrorContains(t, s.Read(t.Context(), oneDay, discard), "maximum number of series; the request cannot be divided further")
}

func TestIncompleteResponsesAreRequestedAgain(t *testing.T) {
	// The series of a fake have frames of one size.
	const frames = 4
	abort := func(w http.ResponseWriter, part []byte) {
		_, _ = w.Write(part)
		_ = http.NewResponseController(w).Flush()
		panic(http.ErrAbortHandler)
	}
	for name, spoil := range map[string]func(http.ResponseWriter, []byte){
		"the connection ends between frames": func(w http.ResponseWriter, body []byte) { abort(w, body[:len(body)/frames]) },
		"it ends before the first frame":     func(w http.ResponseWriter, _ []byte) { abort(w, nil) },
		"a proxy ends it after a length":     func(w http.ResponseWriter, body []byte) { _, _ = w.Write(body[:len(body)/frames+2]) },
		"a proxy ends it within a frame":     func(w http.ResponseWriter, body []byte) { _, _ = w.Write(body[:len(body)-1]) },
		"an error follows the frames": func(w http.ResponseWriter, body []byte) {
			_, _ = w.Write(append(body[:len(body)/frames], "context canceled\n"...))
		},
		"it is shorter than its length": func(w http.ResponseWriter, body []byte) {
			w.Header().Set("Content-Length", strconv.Itoa(len(body)))
			_, _ = w.Write(body[:len(body)/frames])
		},
		"a bit has changed": func(w http.ResponseWriter, body []byte) {
			body[len(body)-9] ^= 1
			_, _ = w.Write(body)
		},
		"the source is overloaded": func(w http.ResponseWriter, _ []byte) {
			http.Error(w, "rate limit exceeded", http.StatusTooManyRequests)
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFake(frames, 1)
			var spoiled atomic.Bool
			f.respond = func(w http.ResponseWriter, body []byte) {
				if spoiled.Swap(true) {
					_, _ = w.Write(body)
				} else {
					spoil(w, body)
				}
			}
			s, err := f.open(t, Options{})
			require.NoError(t, err)
			f.requests.Store(0)
			f.requireAll(t, s)
			require.EqualValues(t, 2, f.requests.Load())
		})
	}
}

func TestResponseThatAlwaysEndsEarlyIsDivided(t *testing.T) {
	const maxBytes = 1500
	f := newFake(4, 1)
	f.respond = func(w http.ResponseWriter, body []byte) { _, _ = w.Write(body[:min(len(body), maxBytes)]) }
	s, err := f.open(t, Options{})
	require.NoError(t, err)
	f.requireAll(t, s)
	require.Less(t, s.window, maxWindow)
}

func TestResponseWithoutFramingIsRefused(t *testing.T) {
	f := newFake(1, 1)
	f.respond = func(w http.ResponseWriter, body []byte) {
		w.Header().Set("Transfer-Encoding", "identity") // The end of the connection is then the end of the body.
		_, _ = w.Write(body)
	}
	s, err := f.open(t, Options{})
	require.NoError(t, err)
	require.ErrorContains(t, s.Read(t.Context(), oneDay, discard), "a cut would go unnoticed")
}

func TestSourceThatHangsIsGivenUp(t *testing.T) {
	f := newFake(1, 1)
	released := make(chan struct{})
	f.respond = func(w http.ResponseWriter, _ []byte) {
		_ = http.NewResponseController(w).Flush()
		<-released
	}
	s, err := f.open(t, Options{})
	require.NoError(t, err)
	defer close(released)

	s.opts.IdleTimeout, s.retryTimeout = 50*time.Millisecond, time.Millisecond
	require.ErrorIs(t, s.Read(t.Context(), oneDay, discard), errIdle)
}

func TestRateIsLimited(t *testing.T) {
	f := newFake(10, 1)
	var sent atomic.Int64
	f.respond = func(w http.ResponseWriter, body []byte) {
		sent.Add(int64(len(body)))
		_, _ = w.Write(body)
	}
	const rate, burst = 10_000, 100 * time.Millisecond
	s, err := f.open(t, Options{BytesPerSecond: rate})
	require.NoError(t, err)

	began := time.Now()
	f.requireAll(t, s)
	require.Greater(t, sent.Load(), int64(rate/4))
	require.GreaterOrEqual(t, time.Since(began), time.Duration(sent.Load())*time.Second/rate-burst)
}

func TestHasSamples(t *testing.T) {
	s, err := newFake(2, 1).open(t, Options{})
	require.NoError(t, err)
	for maxt, want := range map[int64]bool{oneDay.Mint - 1: false, oneDay.Mint: true} {
		some, err := s.HasSamples(t.Context(), series.Span{Maxt: maxt})
		require.NoError(t, err)
		require.Equal(t, want, some)
	}
}

func TestPatternSplitsValuesInOrder(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	alphabet := []rune("ab.\\\n\"]é\U0010ffff")
	word := func() string {
		runes := make([]rune, 1+rng.IntN(4))
		for i := range runes {
			runes[i] = alphabet[rng.IntN(len(alphabet))]
		}
		return string(runes)
	}

	for range 500 {
		a, b := word(), word()
		if a == b {
			continue
		}
		lower, upper := min(a, b), max(a, b)
		pattern, ok := patternBelow(lower, upper)
		require.True(t, ok)
		below := labels.MustNewMatcher(labels.MatchRegexp, "l", pattern)
		for _, value := range []string{lower, upper, word(), word(), word()} {
			if value <= lower || value >= upper {
				require.Equal(t, value <= lower, below.Matches(value), "%q against %q and %q: %s", value, lower, upper, pattern)
			}
		}
	}
}

func TestRequestIsDividedAt413(t *testing.T) {
	f := newFake(2, 10)
	f.maxBytes = 2000
	s, err := f.open(t, Options{})
	require.NoError(t, err)
	f.requireAll(t, s)
}

// Only the first values are listed. The guesses must separate the others, and end at a value that has too many series itself.
func TestDivisionByPrefix(t *testing.T) {
	const fitting, maxDivisions = 10, 2000
	var values []string
	for i := range 300 {
		values = append(values, fmt.Sprintf("web-%03d", i))
	}
	listed := values[:fitting]

	divisions := 0
	for todo := []selection{{}}; len(todo) > 0; todo = todo[1:] {
		admitted := slices.DeleteFunc(slices.Clone(values), func(value string) bool { return !todo[0].admits("pod", value) })
		if len(admitted) <= fitting {
			continue
		}
		halves := todo[0].divideByPrefix("pod", listed)
		require.NotNil(t, halves, "%v", admitted)
		todo = append(todo, halves...)
		divisions++
		require.Less(t, divisions, maxDivisions)
	}

	sel := selection{}
	for halves := []selection{sel}; halves != nil; halves = sel.divideByPrefix("pod", listed) {
		sel = halves[slices.IndexFunc(halves, func(half selection) bool { return half.admits("pod", "web-123") })]
		require.Less(t, len(sel.matchers), 100)
	}
}
