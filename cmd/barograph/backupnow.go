package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/alecthomas/kingpin/v2"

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
	c := &clusterClient{every: time.Second, noTimeout: true}
	c.register(clause)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&c.format, "table", "json")
	resolve := clause.Flag("resolve-fork", "If the backups have forked, keep the branch of this cluster, and give up the others.").Bool()
	startOver := clause.Flag("start-over", "If earlier backups have vanished from the bucket or directory, go on without them.").Bool()
	run := func(ctx context.Context, s streams) error {
		form := url.Values{}
		if *resolve {
			form.Set("resolve_fork", "true")
		}
		if *startOver {
			form.Set("start_over", "true")
		}
		return c.backUp(ctx, s, form)
	}
	return command{clause: clause, run: interruptible(run, "interrupted; the cluster continues the backup")}
}

// backUp requests rounds until one is complete. Only the first request has the parameters in form.
func (c *clusterClient) backUp(ctx context.Context, s streams, form url.Values) error {
	for uploaded := int64(0); ; form = nil {
		var r backupResponse
		err := c.do(ctx, http.MethodPost, "admin/backup", form, &r)
		if _, notFound := errors.AsType[*standaloneError](err); notFound {
			return errors.New("this node cannot take backups: upgrade it")
		} else if err != nil {
			return err
		}
		uploaded += r.UploadedBytes
		if r.Complete {
			r.UploadedBytes = uploaded
			return c.reportBackup(s, r)
		}
		fmt.Fprintf(s.err, "Uploaded %s so far; %s of samples are left.\n", size10(uploaded), backlogText(r.BacklogSeconds))
		if !backoff.Sleep(ctx, c.every) {
			return ctx.Err()
		}
	}
}

// reportBackup prints the outcome of a round that has left nothing to copy.
func (c *clusterClient) reportBackup(s streams, r backupResponse) error {
	lossErr := recordedLossError(r.Coverage)
	r.Complete = r.Coverage.Complete()
	if c.format == "json" {
		return errors.Join(printJSON(s.out, r), lossErr)
	}

	for _, warning := range r.Warnings {
		fmt.Fprintf(s.err, "warning: %s\n", escape(warning))
	}
	printRecordedLosses(s.err, r.Coverage)

	state := "is complete"
	if !r.Complete {
		state = "has all that the cluster has"
	}
	_, err := fmt.Fprintf(s.out, "The backup of cluster %s from %s %s. It uploaded %s.\n",
		escape(r.Cluster), backupTime(r.Time.UnixMilli()), state, size10(r.UploadedBytes))
	return errors.Join(err, lossErr)
}

// backlogText prints the length of a backlog.
func backlogText(seconds float64) string {
	const day = 24 * 60 * 60
	if seconds >= 2*day {
		return fmt.Sprint(int64(seconds/day), " days")
	}
	return (time.Duration(seconds) * time.Second).String()
}
