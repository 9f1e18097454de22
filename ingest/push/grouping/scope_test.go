package grouping

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/storage/scope"
)

const encodedScope = "\x07\x04team\x01a" + "\x03\x03env\x03a|b"

func TestListWithAScope(t *testing.T) {
	s := scope.New(labels.FromStrings("team", "a"), []*labels.Matcher{labels.MustNewMatcher(labels.MatchNotRegexp, "env", "a|b")})
	require.Equal(t, encodedScope, string(EncodeScope(s)))
	decoded, err := DecodeScope([]byte(encodedScope))
	require.NoError(t, err)
	require.Equal(t, s.Key(), decoded.Key())

	want := aList
	want.Scope = []byte(encodedScope)
	encoded := want.Append(nil)
	require.Equal(t, "\x02\x11"+encodedScope+string(aList.Append(nil)[1:]), string(encoded))
	require.Equal(t, want.Scope, ScopeOf(encoded))
	require.Empty(t, ScopeOf(aList.Append(nil)))
	got, err := DecodeList(encoded)
	require.NoError(t, err)
	require.Equal(t, want, got)
	for n := range len(encoded) - 8 {
		_, err := DecodeList(encoded[:n])
		require.Error(t, err, n)
	}
}

func TestCorruptScopes(t *testing.T) {
	for _, b := range []string{"\x00", "\x07\x04team", "\x01\x05", "\x00\x04\x01a\x01b", "\x00\x02\x01a\x01(", "\x00\x00\x01a"} {
		_, err := DecodeScope([]byte(b))
		require.ErrorIs(t, err, errScope, "%q", b)
	}
}

func FuzzDecodeScope(f *testing.F) {
	f.Add([]byte(encodedScope))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s, err := DecodeScope(b); err == nil {
			again, err := DecodeScope(EncodeScope(s))
			require.NoError(t, err)
			require.Equal(t, s.Key(), again.Key())
		}
	})
}

func TestScopeOfAllVersions(t *testing.T) {
	for _, turns := range []Turns{NoTurns, TurnsByPut, TurnsWithPost} {
		for _, encoded := range []string{"", "scope"} {
			require.Equal(t, encoded, string(ScopeOf(List{Scope: []byte(encoded), Turns: turns}.Append(nil))))
		}
	}
}
