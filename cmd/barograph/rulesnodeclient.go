package main

import (
	"context"
	"net/http"

	"github.com/prometheus/client_golang/api"

	"github.com/barograph-db/barograph/cmd/barograph/apiclient"
)

// The declarations in this file adapt package apiclient to rulesNode, which builds its own requests.

const maxReply = apiclient.DefaultMaxBytes

func (t *target) transport() (http.RoundTripper, error) {
	client, err := t.client()
	if err != nil {
		return nil, err
	}
	return client.HTTP.Transport, nil
}

type apiClient struct{ api.Client }

// Do sends a request.
func (c apiClient) Do(ctx context.Context, req *http.Request) (*http.Response, []byte, error) {
	return apiclient.PrometheusClient{Client: c.Client}.Do(ctx, req)
}

func isDenied(err error) bool { return apiclient.IsDenied(err) }

func saidBy(err error) error { return apiclient.WithDetail(err) }
