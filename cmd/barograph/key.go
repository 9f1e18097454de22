package main

import (
	"fmt"
	"io"

	"github.com/alecthomas/kingpin/v2"

	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cmd/barograph/cli"
)

func keyCommand(app *kingpin.Application) command {
	clause := app.Command("key", "Manage the key with which the nodes of a cluster recognize each other.").
		Command("new", "Generate a random key for --cluster.key-file. No node is contacted.")
	file := clause.Flag("file", "Write the key to this new file, which only its owner can read. Default: print the key.").PlaceHolder("FILE").String()
	return command{clause: clause, run: func(s cli.Streams) error {
		if *file == "" {
			_, err := io.WriteString(s.Out, trust.NewClusterKey())
			return err
		}
		if err := cli.WriteSecret(*file, trust.NewClusterKey()); err != nil {
			return err
		}
		fmt.Fprintf(s.Err, "Wrote the key to %s. Copy it to every node of the cluster, and name it in --cluster.key-file.\n", *file)
		return nil
	}}
}
