package bucket_test

import (
	"io"
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/barograph-db/barograph/cluster/backup/bucket"
)

func TestNotFoundOfAProxyIsRetried(t *testing.T) {
	c, _ := fake(t, func(n int, w http.ResponseWriter, r *http.Request) {
		if n == 2 {
			_, _ = io.WriteString(w, "data")
			return
		}
		http.NotFound(w, r)
	})
	b := hurried(t, c)

	data, err := b.Get(t.Context(), "a/b", 100)
	require.NoError(t, err)
	require.Equal(t, "data", string(data))

	_, err = b.Get(t.Context(), "a/b", 100)
	require.ErrorContains(t, err, "a proxy")
	require.NotErrorIs(t, err, bucket.ErrNotFound)
}

func TestRefusedPathStyleNamesTheSetting(t *testing.T) {
	c, _ := fake(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		fail(w, http.StatusForbidden, "PathStyleDomainForbidden", "")
	})
	require.ErrorContains(t, hurried(t, c).Put(t.Context(), "a/b", nil), "bucket_lookup: dns")
}

func TestRepeatedPageEndsAListing(t *testing.T) {
	c, _ := fake(t, func(_ int, w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>t</NextContinuationToken>"+
			"<Contents><Key>prod/a/b</Key></Contents></ListBucketResult>")
	})
	var last error
	for _, err := range hurried(t, c).List(t.Context(), "a/") {
		last = err
	}
	require.ErrorContains(t, last, "keeps returning the same keys")
}
