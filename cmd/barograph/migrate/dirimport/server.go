package dirimport

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"time"

	v1 "github.com/prometheus/client_golang/api/prometheus/v1"
	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/barograph-db/barograph/cmd/barograph/cli/apiclient"
	"github.com/barograph-db/barograph/cmd/barograph/migrate"
	"github.com/barograph-db/barograph/storage/base/httpretry"
	"github.com/barograph-db/barograph/storage/coverage"
)

// Server is the target of an import.
type Server struct {
	URL    *url.URL
	Client *http.Client
	// Write sends a remote-write request, and retries after temporary errors.
	Write func(context.Context, migrate.WriteRequest) error
	// LabelValues returns the values of a label among the series that match a selector, and retries after temporary errors.
	LabelValues func(ctx context.Context, name, selector string) ([]string, error)
	// Series returns the series that match any of the selectors, up to some limit, and retries after temporary errors.
	Series func(ctx context.Context, selectors []string) ([]labels.Labels, error)
}

// RefusedError is an error of Server.Write or Server.LabelValues after which the import can continue: the server has
// rejected some samples and stored the others, or does not allow the lookup.
type RefusedError struct{ Err error }

func (e RefusedError) Error() string { return e.Err.Error() }

func isRefused(err error) bool { return errors.As(err, new(RefusedError)) }

// NewServer returns the Server that sends its requests to a destination.
func NewServer(to *migrate.Destination) Server {
	return Server{
		URL: to.Client.URL, Client: to.Client.HTTP,
		Write: func(ctx context.Context, request migrate.WriteRequest) error {
			err := to.Send(ctx, request)
			if httpretry.Status(err) == http.StatusBadRequest {
				return RefusedError{Err: err}
			}
			return err
		},
		LabelValues: func(ctx context.Context, name, selector string) (all []string, _ error) {
			var values model.LabelValues

			// The values that the server has left are as good a guide to its spelling as all of them.
			_, err := to.Client.Caller(coverage.PartialQuery, to.Retries()).Query(ctx, func(api v1.API) (warnings v1.Warnings, err error) {
				values, warnings, _, err = api.LabelValues(ctx, name, []string{selector}, time.Time{}, time.Time{})
				return warnings, apiclient.WithDetail(err)
			})
			if httpretry.Status(err) != 0 && !httpretry.Temporary(err) {
				return nil, RefusedError{Err: err}
			}
			for _, v := range values {
				all = append(all, string(v))
			}
			return all, err
		},
		Series: func(ctx context.Context, selectors []string) (all []labels.Labels, _ error) {
			const maxSeries = 10_000
			var found []model.LabelSet
			_, err := to.Client.Caller(coverage.PartialQuery, to.Retries()).Query(ctx, func(api v1.API) (warnings v1.Warnings, err error) {
				found, warnings, _, err = api.Series(ctx, selectors, time.Time{}, time.Time{}, v1.WithLimit(maxSeries))
				return warnings, apiclient.WithDetail(err)
			})

			for _, set := range found {
				b := labels.NewBuilder(labels.EmptyLabels())
				for name, value := range set {
					b.Set(string(name), string(value))
				}
				all = append(all, b.Labels())
			}
			return all, err
		},
	}
}
