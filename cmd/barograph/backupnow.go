package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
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
}

func backupNowCommand(group *kingpin.CmdClause) command {
	clause := group.Command("now", "Start a backup, and wait until it is complete. The node needs --web.enable-admin-api.")
	c := &clusterClient{every: time.Second, noTimeout: true}
	c.register(clause)
	clause.Flag("format", "Output format: table or json.").Default("table").EnumVar(&c.format, "table", "json")
	return command{clause: clause, run: interruptible(c.backUp, "interrupted; the cluster continues the backup")}
}

// backUp requests rounds until one is complete.
func (c *clusterClient) backUp(ctx context.Context, s streams) error {
	for uploaded := int64(0); ; {
		var r backupResponse
		err := c.do(ctx, http.MethodPost, "admin/backup", nil, &r)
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
