package trust

import (
	"context"
	"crypto/ed25519"
	"crypto/hkdf"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"errors"
	"fmt"
	"math/big"
	"slices"
	"time"
)

const clusterKeyBytes = 32

// NewClusterKey returns a random cluster key, as a line of its file.
func NewClusterKey() string {
	key := make([]byte, clusterKeyBytes)
	_, _ = rand.Read(key) // It never fails.
	return base64.StdEncoding.EncodeToString(key) + "\n"
}

// An identity is the public key by which nodes with the same cluster key recognize each other in TLS.
type identity [ed25519.PublicKeySize]byte

// String returns a fingerprint, which tells nothing about the cluster key.
func (id identity) String() string { return fmt.Sprintf("%x", id[:4]) }

// identityOf returns the identity that a peer has proved in a handshake.
func identityOf(peer []*x509.Certificate) (identity, bool) {
	if len(peer) == 0 {
		return identity{}, false
	}
	public, ok := peer[0].PublicKey.(ed25519.PublicKey)
	if !ok {
		return identity{}, false
	}
	return identity(public), true
}

// loadClusterKeys derives all material from the cluster keys in a file. docs/internals/formats/rpc.md specifies how.
func loadClusterKeys(path string) (*material, error) {
	text, err := read("cluster key", path)
	if err != nil {
		return nil, err
	}
	keys, err := parseKeys(text, clusterKeyBytes)
	if err != nil {
		return nil, fmt.Errorf("cluster key %s: %w", path, err)
	}

	m := &material{}
	for _, key := range keys {
		gossipKey, gossipErr := hkdf.Key(sha256.New, key, nil, "barograph gossip 1", 32)
		seed, seedErr := hkdf.Key(sha256.New, key, nil, "barograph tls 1", ed25519.SeedSize)
		if err := errors.Join(gossipErr, seedErr); err != nil {
			return nil, err
		}
		cert, err := selfSigned(ed25519.NewKeyFromSeed(seed))
		if err != nil {
			return nil, err
		}

		id, _ := identityOf([]*x509.Certificate{cert.Leaf})
		m.keys, m.identities = append(m.keys, gossipKey), append(m.identities, id)
		if m.cert == nil {
			m.cert = cert
		}
	}
	return m, nil
}

// selfSigned wraps a key in a certificate, because TLS needs one. Peers look only at its public key.
func selfSigned(key ed25519.PrivateKey) (*tls.Certificate, error) {
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: "Barograph cluster key"},
		NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, time.December, 31, 23, 59, 59, 0, time.UTC),
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// verifyIdentity returns an error unless a peer has one of the cluster keys.
func (m *material) verifyIdentity(state tls.ConnectionState) error {
	id, ok := identityOf(state.PeerCertificates)
	switch {
	case !ok:
		return errors.New("it has a certificate, and this node has a cluster key: give all nodes the same --cluster.key-file")
	case !slices.Contains(m.identities, id):
		return fmt.Errorf("it uses the cluster key %s, and this node accepts only %s: give all nodes the same --cluster.key-file", id, m.identities)
	}
	return nil
}

// A tenure is the time for which a cluster key is in the file.
type tenure struct {
	context.Context
	end context.CancelFunc
}

// succeed gives the identities of m their tenures, and ends those of the previous material that m lacks.
func (m *material) succeed(previous *material) {
	m.tenures = map[identity]tenure{}
	for _, id := range m.identities {
		t, known := previous.tenures[id]
		if !known {
			t.Context, t.end = context.WithCancel(context.Background())
		}
		m.tenures[id] = t
	}
	for id, t := range previous.tenures {
		if !slices.Contains(m.identities, id) {
			t.end()
		}
	}
}

// Trusted returns a context that ends when the cluster key of a connection's peer is retired. With certificates it never ends.
func (s *Store) Trusted(state tls.ConnectionState) context.Context {
	if s.opts.ClusterKeyFile == "" {
		return context.Background()
	}
	id, _ := identityOf(state.PeerCertificates)
	if t, ok := s.now.Load().tenures[id]; ok {
		return t.Context
	}

	retired, end := context.WithCancel(context.Background()) // since the handshake
	end()
	return retired
}
