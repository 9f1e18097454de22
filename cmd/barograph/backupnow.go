package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/alecthomas/kingpin/v2"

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

func backupNowCommand(group *kingpin.CmdClause) command {
	clause := group.Command("now", "Start a backup, and wait until it is complete. The node needs --web.enable-admin-api.")
	c := &clusterClient{Target: new(cli.Target), NoTimeout: true, every: time.Second}
	c.Register(clause)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&c.format, "table", "json")
	resolve := clause.Flag("resolve-fork", "If the backups have forked, keep the branch of this cluster, and give up the others.").Bool()
	startOver := clause.Flag("start-over", "If earlier backups have vanished from the bucket or directory, go on without them.").Bool()
	run := func(ctx context.Context, s cli.Streams) error {
		form := url.Values{}
		if *resolve {
			form.Set("resolve_fork", "true")
		}
		if *startOver {
			form.Set("start_over", "true")
		}
		return c.backUp(ctx, s, form)
	}
	return command{clause: clause, run: cli.Interruptible(run, "interrupted; the cluster continues the backup")}
}

// backUp requests rounds until one is complete. Only the first request has the parameters in form.
func (c *clusterClient) backUp(ctx context.Context, s cli.Streams, form url.Values) error {
	for uploaded := int64(0); ; form = nil {
		var r backupResponse
		err := c.Do(ctx, http.MethodPost, "admin/backup", form, &r)
		if _, notFound := errors.AsType[*cli.StandaloneError](err); notFound {
			return errors.New("this node cannot take backups: upgrade it")
		} else if err != nil {
			return err
		}
		uploaded += r.UploadedBytes
		if r.Complete {
			r.UploadedBytes = uploaded
			return c.reportBackup(s, r)
		}
		fmt.Fprintf(s.Err, "Uploaded %s so far; %s of samples are left.\n", cli.SizeText(uploaded), cli.BacklogText(r.BacklogSeconds))
		if !backoff.Sleep(ctx, c.every) {
			return ctx.Err()
		}
	}
}

// reportBackup prints the outcome of a round that has left nothing to copy.
func (c *clusterClient) reportBackup(s cli.Streams, r backupResponse) error {
	lossErr := recordedLossError(r.Coverage)
	r.Complete = r.Coverage.Complete()
	if c.format == "json" {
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
