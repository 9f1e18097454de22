package detach

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/protocol"
	"github.com/barograph-db/barograph/cluster/rpc"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/storage/base/durable"
)

const (
	fileName     = "membership"
	fileVersion  = 1
	maxFileBytes = 64 << 10
)

type record struct {
	Cluster    string `json:"cluster"`
	CertFile   string `json:"tls_cert_file,omitempty"`
	KeyFile    string `json:"tls_key_file,omitempty"` // without CertFile, the cluster key
	CAFile     string `json:"tls_ca_file,omitempty"`
	ServerName string `json:"tls_server_name,omitempty"`
	// Detached is set once the node has run standalone, and Unconfirmed while that may be a mistake.
	Detached    bool `json:"detached,omitempty"`
	Unconfirmed bool `json:"unconfirmed,omitempty"`
}

// Guard knows the membership of a data directory.
type Guard struct {
	fs             vfs.FS
	dir            string
	saved, current record
	lost           error
}

// Open reads the record, if there is one.
func Open(fs vfs.FS, dir string) *Guard {
	g := &Guard{fs: fs, dir: dir}
	path := fs.PathJoin(dir, fileName)
	text, err := durable.Read(fs, path, maxFileBytes)
	if err == nil {
		err = durable.DecodeChecked(text, fileVersion, &g.saved)
	}
	if err != nil {
		g.saved = record{}
	}

	g.current = g.saved
	cached, _ := protocol.ReadCached(fs, dir) // The node has reported that error.
	version := cached.OfFiles()
	g.current.Cluster = cmp.Or(version.Cluster, g.saved.Cluster)

	// Releases before 0.7.0 write no record, but their version still shows whether they last ran standalone.
	ranStandalone := version.Version != 0 && version.Cluster == ""
	neverWritten := errors.Is(err, os.ErrNotExist) && version.Version < protocol.Release070 && !ranStandalone
	if err == nil || neverWritten {
		return g
	}
	if _, wasMember := cluster.Remember(fs, dir); wasMember {
		g.current.Detached, g.lost = true, fmt.Errorf("%s: %w", path, err)
	}
	return g
}

// Lost returns why the record of a member could not be read, or nil. The node then counts as detached.
func (g *Guard) Lost() error { return g.lost }

// Cluster returns the name of the cluster of which the node was last a member, or "".
func (g *Guard) Cluster() string { return g.current.Cluster }

// IsDetached reports whether the node has run standalone since it was a member.
func (g *Guard) IsDetached() bool { return g.current.Detached }

// IsUnconfirmed reports whether it runs standalone although its cluster may count on it.
func (g *Guard) IsUnconfirmed() bool { return g.current.Unconfirmed }

// Start describes a start without --cluster.name.
type Start struct {
	// OnPurpose is --cluster.detach.
	OnPurpose bool
	// RanStandalone is set if the directory has the state of a standalone node.
	RanStandalone bool
	// Network is nil for that of the machine.
	Network rpc.Network
}

// CheckStandalone returns an error if the node must not start. It changes no file, so the caller must Save before it accepts writes.
func (g *Guard) CheckStandalone(ctx context.Context, s Start) error {
	remembered, wasMember := cluster.Remember(g.fs, g.dir)
	if s.OnPurpose {
		g.current.Unconfirmed = false
	}
	if !wasMember {
		// Nobody counts on the only node of a cluster, but its rule groups and silences stay behind.
		_, self, p := remembered.Place()
		wasAlone := p != nil && len(p.Nodes) == 1 && p.Nodes[0].ID == self
		if wasAlone && !s.OnPurpose && !s.RanStandalone {
			g.current.Unconfirmed = true
		}
		return nil
	}

	g.current.Detached = true
	if s.OnPurpose || s.RanStandalone {
		return nil
	}

	countsOn, isKnown := remembered.Inquire(ctx, g.rpcOptions(s.Network))
	if countsOn {
		return fmt.Errorf("%s belongs to a member of the cluster %q, which is running and counts on it, but --cluster.name is missing. "+
			"Restore the --cluster flags; the packages have them in /etc/default/barograph or /etc/sysconfig/barograph. "+
			"To run it as a standalone node on purpose, start it once with --cluster.detach", g.dir, g.current.Cluster)
	}
	g.current.Unconfirmed = !isKnown
	return nil
}

func (g *Guard) rpcOptions(network rpc.Network) rpc.Options {
	r := &g.current
	opts := rpc.Options{Identity: rpc.Identity{Cluster: r.Cluster}, Network: network}
	if network == nil {
		opts.Network = rpc.TCP{}
	}
	files := trust.Options{CertFile: r.CertFile, KeyFile: r.KeyFile, CAFile: r.CAFile, ServerName: r.ServerName}
	if r.CertFile == "" {
		files = trust.Options{ClusterKeyFile: r.KeyFile}
	}
	store, err := trust.Open(files)
	if err == nil && store.TLS() {
		opts.ServerTLS, opts.ClientTLS = store.ServerTLS, store.ClientTLS
	}
	return opts
}

// Attach saves the flags of a member. If the node IsDetached, the caller must first have recorded gaps for its peers.
func (g *Guard) Attach(name string, tls trust.Options) error {
	g.current = record{
		Cluster: name, KeyFile: absolute(cmp.Or(tls.KeyFile, tls.ClusterKeyFile)),
		CertFile: absolute(tls.CertFile), CAFile: absolute(tls.CAFile), ServerName: tls.ServerName,
	}
	return g.Save()
}

func absolute(path string) string {
	if abs, err := filepath.Abs(path); err == nil && path != "" {
		return abs
	}
	return path
}

// Save writes the record if it has changed. The caller must hold the lock of the directory.
func (g *Guard) Save() error {
	if g.current == g.saved {
		return nil
	}
	if err := durable.Replace(g.fs, g.fs.PathJoin(g.dir, fileName), durable.EncodeChecked(fileVersion, g.current)); err != nil {
		return fmt.Errorf("record the node's membership: %w", err)
	}
	g.saved = g.current
	return nil
}
