package backups

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/barograph-db/barograph/cmd/barograph/cli"
	"github.com/barograph-db/barograph/storage/base/backoff"
	"github.com/barograph-db/barograph/storage/coverage"
)

// backupResponse is the response to POST /api/v1/admin/backup.
type backupResponse struct {
	Cluster        string    `json:"cluster"`
	Manifest       string    `json:"manifest"`
	Time           time.Time `json:"time"`
	Complete       bool      `json:"complete"`
	UploadedBytes  int64     `json:"uploadedBytes"`
	BacklogSeconds float64   `json:"backlogSeconds"`
	Warnings       []string  `json:"warnings,omitempty"`

	Coverage coverage.Coverage `json:"coverage,omitzero"`
}

// NowOptions configure Now.
type NowOptions struct {
	// ResolveFork keeps this cluster's branch of forked backups, and gives up the others.
	ResolveFork bool
	// StartOver goes on without earlier backups that have vanished.
	StartOver bool
	// Interval is the pause between two rounds.
	Interval time.Duration
	// Format is "table" or "json".
	Format string
}

// Now asks a cluster for rounds of backups until one is complete.
func Now(ctx context.Context, s cli.Streams, target *cli.Target, opts NowOptions) error {
	// Only the first request has parameters.
	form := url.Values{}
	if opts.ResolveFork {
		form.Set("resolve_fork", "true")
	}
	if opts.StartOver {
		form.Set("start_over", "true")
	}

	node := &cli.API{Target: target, NoTimeout: true}
	for uploaded := int64(0); ; form = nil {
		var r backupResponse
		err := node.Do(ctx, http.MethodPost, "admin/backup", form, &r)
		if _, notFound := errors.AsType[*cli.StandaloneError](err); notFound {
			return errors.New("this node cannot take backups: upgrade it")
		} else if err != nil {
			return err
		}

		uploaded += r.UploadedBytes
		if r.Complete {
			r.UploadedBytes = uploaded
			return reportBackup(s, r, opts.Format)
		}
		fmt.Fprintf(s.Err, "Uploaded %s so far; %s of samples are left.\n", cli.SizeText(uploaded), cli.BacklogText(r.BacklogSeconds))
		if !backoff.Sleep(ctx, opts.Interval) {
			return ctx.Err()
		}
	}
}

// reportBackup prints the outcome of a round that has left nothing to copy.
func reportBackup(s cli.Streams, r backupResponse, format string) error {
	lossErr := recordedLossError(r.Coverage)
	r.Complete = r.Coverage.Complete()
	if format == "json" {
		return errors.Join(cli.PrintJSON(s.Out, r), lossErr)
	}

	for _, warning := range r.Warnings {
		fmt.Fprintf(s.Err, "warning: %s\n", cli.Escape(warning))
	}
	printRecordedLosses(s.Err, r.Coverage)

	state := "is complete"
	if !r.Complete {
		state = "has all that the cluster has"
	}
	_, err := fmt.Fprintf(s.Out, "The backup of cluster %s from %s %s. It uploaded %s.\n",
		cli.Escape(r.Cluster), backupTime(r.Time.UnixMilli()), state, cli.SizeText(r.UploadedBytes))
	return errors.Join(err, lossErr)
}
