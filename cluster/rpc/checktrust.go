package rpc

import (
	"context"
	"errors"
)

// CheckTrust opens a new connection to a peer, and returns the reason if either node refuses the other's certificate. Open links
// were only verified when they were dialled. An error means that the peer could not be reached.
func (t *Transport) CheckTrust(ctx context.Context, to Peer) (distrust string, err error) {
	timeout := t.handshakeTimeout()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	raw, err := t.opts.Network.Dial(ctx, to.Addr)
	if err != nil {
		return "", err
	}

	c := t.newConn(raw)
	defer func() { _ = c.Close() }()
	err = c.within(ctx, timeout, func() error {
		if err := t.secureClient(ctx, c); err != nil {
			return err
		}

		// With TLS 1.3, the peer's verdict arrives in place of its first answer, even if the write has failed.
		h := hello{speaks: t.speaks, purpose: purposeRaw, kind: probeKind, to: to.ID, from: t.opts.Identity, window: minWindow}
		_, _ = c.Write(appendHello(nil, &h))
		_, err := readPacket(c)
		return t.distrusted(dialling, err)
	})
	if refusal, ok := errors.AsType[*Error](err); ok {
		return refusal.Text, nil
	}
	return "", err
}
