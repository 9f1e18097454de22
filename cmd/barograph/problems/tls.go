package problems

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

// The uses of certificates.
const (
	clusterUse = "cluster"
	webUse     = "web"
	clientUse  = "client"
)

// endingCertificate is a certificate that is due for renewal.
type endingCertificate struct {
	use      string
	severity string // by the share of its life that is left
	subject  string
	file     string // of a client certificate
	end      int64  // in Unix seconds
}

func (c *endingCertificate) layout() layout {
	return layout{count: &c.end, lines: []any{&c.use, &c.severity, &c.subject, &c.file}}
}

var certificateEnds = &condition[endingCertificate]{
	id: "certificate-ends", severity: Warning, position: 860,
	detect: func(s *nodeState) (all []endingCertificate) {
		if s.isTick {
			s.readClientCertificates()
		}
		now := s.Clock.Now()
		if s.Trust != nil {
			all = appendExpiry(all, clusterUse, "", s.Trust.Chain().Due(now), now)
		}
		all = appendExpiry(all, webUse, "", s.web.Chain.Due(now), now)
		file, due := firstDue(s.clientCertificates, now)
		return appendExpiry(all, clientUse, file, due, now)
	},
	describe: func(l *list, n *cluster.NodeStatus, c endingCertificate) Problem {
		if c.subject == "" {
			c.subject = "(" + c.use + ")"
		}

		p := Problem{about: c.use, Severity: Warning}
		var purpose, effect string
		switch c.use {
		case webUse:
			purpose, effect = "for HTTPS", "clients refuse new connections to it"
			p.Mend = "Renew it in the files that --web.config.file names. The node uses them at once."
		case clientUse:
			purpose, effect = "as a client, with "+cmp.Or(c.file, "an inline tls_config.cert"), "servers refuse its new connections"
			p.Mend = "Renew it there. The node uses a new file for the next request, and an inline certificate after a reload."
		default:
			purpose, effect = "for connections between nodes", "it can't restart, or connect to other nodes again. Open connections stay up"
			p.Mend = "Renew it in --cluster.tls-cert-file or --cluster.tls-ca-file, then reload the node (SIGHUP)."
		}

		end, verb := time.Unix(c.end, 0), "expires"
		if l.Now.After(end) {
			verb, p.Severity = "expired", Critical
		}
		if Severity(c.severity) == Critical {
			p.Severity = Critical
		}
		p.Text = fmt.Sprintf("The certificate %s, which %s needs %s, %s on %s. From then on, %s.", c.subject, n.Name, purpose, verb, timeText(end), effect)
		return p
	},
}

// appendExpiry appends the payload for a certificate that is due for renewal, unless that is nil.
func appendExpiry(all []endingCertificate, use, file string, due *x509.Certificate, now time.Time) []endingCertificate {
	if due == nil {
		return all
	}
	severity := Warning
	if trust.Critical(due, now) {
		severity = Critical
	}
	subject := due.Subject.String()
	if subject == "" {
		subject = strings.Join(due.DNSNames, ", ")
	}
	return append(all, endingCertificate{use, string(severity), fmt.Sprintf("%.60q", subject), file, due.NotAfter.Unix()})
}

// clientChain is the chain of a client certificate, with the texts that it was parsed from.
type clientChain struct {
	cert, authorities []byte
	chain             trust.Chain
}

// readClientCertificates parses those that have changed. The clients report the ones that they can't use.
func (s *nodeState) readClientCertificates() {
	current := map[secretfile.ClientCertificate]clientChain{}
	for _, source := range slices.Concat(s.file.ClientCertificates(), from(s.Alertmanager, Alertmanager.ClientCertificates)) {
		if _, done := current[source]; done {
			continue
		}
		known := s.clientCertificates[source]
		if cert, authorities := source.Read(); !bytes.Equal(cert, known.cert) || !bytes.Equal(authorities, known.authorities) {
			known = clientChain{cert: cert, authorities: authorities}
			known.chain, _ = trust.PresentedChain(cert, authorities, s.Clock.Now())
		}
		current[source] = known
	}
	s.clientCertificates = current
}

// firstDue returns the client certificate that needs renewal most urgently, or nil.
func firstDue(clients map[secretfile.ClientCertificate]clientChain, now time.Time) (file string, first *x509.Certificate) {
	for source, client := range clients {
		due := client.chain.Due(now)
		if due != nil && (first == nil || cmp.Or(due.NotAfter.Compare(first.NotAfter), cmp.Compare(source.CertFile, file)) < 0) {
			file, first = source.CertFile, due
		}
	}
	return file, first
}

// distrust is the first of the nodes that have failed a handshake.
type distrust struct {
	node, reason string
	nodes        int64
}

func (d *distrust) layout() layout { return layout{count: &d.nodes, lines: []any{&d.node, &d.reason}} }

var certificateUntrusted = &condition[distrust]{
	id: "certificate-untrusted", severity: Critical, position: 850,
	detect: func(s *nodeState) []distrust {
		if nodes := from(s.Cluster, Cluster.Distrusted); len(nodes) > 0 {
			return []distrust{{nodes[0].Node, nodes[0].Reason, int64(len(nodes))}}
		}
		return nil
	},
	describe: func(_ *list, n *cluster.NodeStatus, d distrust) Problem {
		return Problem{
			Text: fmt.Sprintf("%s can't open new connections to %s%s: %s. Open connections stay up until either node restarts.",
				n.Name, d.node, others(d.nodes, "(and %d more)"), d.reason),
			Mend: "Add the CAs of both certificates to --cluster.tls-ca-file on all nodes, and reload them. Remove the old CA only after every node has a certificate from the new one. " +
				"With --cluster.key-file, give all nodes the same keys instead.",
		}
	},
}

var webConfigRefused = &condition[string]{
	id: "web-config-refused", severity: Warning, wait: 5 * time.Second, position: 820,
	detect: func(s *nodeState) []string { return textOf(s.web.Err) },
	describe: func(_ *list, n *cluster.NodeStatus, cause string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s keeps its previous web configuration: %s.", n.Name, strings.TrimSuffix(cause, ".")),
			Mend: "Correct --web.config.file or the files that it names. The node reads them again within a second. A restart would use them as they are, or fail.",
		}
	},
}

var webConfigNeedsRestart = &condition[string]{
	id: "web-config-needs-restart", severity: Warning, wait: 5 * time.Second, position: 830,
	detect: func(s *nodeState) []string { return nonZero(s.web.Pending) },
	describe: func(_ *list, n *cluster.NodeStatus, change string) Problem {
		return Problem{
			Text: fmt.Sprintf("The web configuration of %s has changed, but it takes a restart to %s.", n.Name, change),
			Mend: "Restart the node, or undo the change. docs/operations/security.md shows how to turn TLS on without losing samples.",
		}
	},
}

var plainHTTPRefused = &condition[string]{
	id: "plain-http-refused", severity: Warning, position: 840,
	detect: func(s *nodeState) []string { return nonZero(s.web.PlainSender) },
	describe: func(_ *list, n *cluster.NodeStatus, client string) Problem {
		return Problem{
			Text: fmt.Sprintf("%s serves HTTPS, but gets plain HTTP requests from %s. It answers 503, so senders retry until their buffers are full.", n.Name, client),
			Mend: "Change the client's URL to https. Prometheus discards its backlog if you do that now, so first read docs/operations/security.md.",
		}
	},
}

// suspectKeys replaces the advice on nodes that seem to be dead, if they may just have another key. Removing them, or recovering
// without them, could split the cluster.
func (l *list) suspectKeys(p Problem) Problem {
	if l.KeysDiffer {
		p.Text += " This node receives gossip with another key than its own, so the nodes may be running, but with different keys."
		p.Mend = "Give all nodes the same file in --cluster.key-file or --cluster.gossip-key-file, and reload them. " +
			"Restart those that lack the flag, and start those that are down. The log names the senders of that gossip."
		p.Command = ""
	}
	return p
}
