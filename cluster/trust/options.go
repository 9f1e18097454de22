package trust

import (
	"errors"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/barograph-db/barograph/storage/base/wallclock"
)

// Options of a Store. With the zero value, nothing is encrypted.
type Options struct {
	// ClusterKeyFile has the cluster keys, one per line. It excludes all other files.
	ClusterKeyFile string
	// CertFile and KeyFile have this node's certificate and private key. CAFile has the certificates of the authority
	// that signs those of all nodes. All are in PEM; set all three or none.
	CertFile, KeyFile, CAFile string
	// ServerName is a name for which the certificates of all nodes must be issued. Empty allows any.
	ServerName string
	// GossipKeyFile has the gossip keys, one per line.
	GossipKeyFile string

	// Clock decides whether certificates are valid; nil is the machine's.
	Clock *wallclock.Clock

	Logger     *slog.Logger          // nil discards logs
	Registerer prometheus.Registerer // optional
}

// EnsureDefaults replaces zero values.
func (o *Options) EnsureDefaults() {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
}

// Validate returns an error for an invalid option.
func (o *Options) Validate() error {
	given := 0
	for _, file := range []string{o.CertFile, o.KeyFile, o.CAFile} {
		if file != "" {
			given++
		}
	}
	switch {
	case o.ClusterKeyFile != "" && (given > 0 || o.GossipKeyFile != ""):
		return errors.New("a cluster key takes the place of certificates and gossip keys")
	case given != 0 && given != 3:
		return errors.New("set the certificate, its key and the CA certificate together, or none of them")
	case given == 0 && o.ServerName != "":
		return errors.New("a server name requires certificates")
	}
	return nil
}

// hasCertificates reports whether connections use TLS with the certificates of an authority.
func (o *Options) hasCertificates() bool { return o.CertFile != "" }
