package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/storage/backoff"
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
		switch r.UploadedBytes = uploaded; {
		case r.Complete && c.format == "json":
			return printJSON(s.out, r)
		case r.Complete:
			for _, warning := range r.Warnings {
				fmt.Fprintf(s.err, "warning: %s\n", escape(warning))
			}
			_, err := fmt.Fprintf(s.out, "The backup of cluster %s from %s is complete. It uploaded %s.\n",
				escape(r.Cluster), backupTime(r.Time.UnixMilli()), size10(uploaded))
			return err
		}
		fmt.Fprintf(s.err, "Uploaded %s so far; %s of samples are left.\n", size10(uploaded), backlogText(r.BacklogSeconds))
		if !backoff.Sleep(ctx, c.every) {
			return ctx.Err()
		}
	}
}

// backlogText prints the length of a backlog.
func backlogText(seconds float64) string {
	const day = 24 * 60 * 60
	if seconds >= 2*day {
		return fmt.Sprint(int64(seconds/day), " days")
	}
	return (time.Duration(seconds) * time.Second).String()
}
