package problems

import (
	"bytes"
	"cmp"
	"crypto/x509"
	"fmt"
	"strings"
	"time"

	"github.com/barograph-db/barograph/cluster"
	"github.com/barograph-db/barograph/cluster/trust"
	"github.com/barograph-db/barograph/cmd/barograph/web/webconfig"
	"github.com/barograph-db/barograph/storage/base/secretfile"
)

const (
	// certificateEnds is a condition. Count: the end in Unix seconds. Text, in four lines: the use of the certificate, its severity,
	// its subject, and the file of a client certificate.
	certificateEnds      = "certificate-ends"
	certificateUntrusted = "certificate-untrusted"    // Text: a node, a line feed, the reason; Count: such nodes
	webConfigRefused     = "web-config-refused"       // Text: the error
	webConfigPending     = "web-config-needs-restart" // Text: what a restart would do
	plainHTTPRefused     = "plain-http-refused"       // Text: a sender

	// The uses of certificates.
	clusterUse = "cluster"
	webUse     = "web"
	clientUse  = "client"
)

// Certificates tells a Monitor what a node presents in handshakes.
type Certificates struct {
	// Cluster is nil on a standalone node.
	Cluster *trust.Store
	Web     *webconfig.Store
	// Clients returns the certificates that the node presents as a client of other servers.
	Clients func() []secretfile.ClientCertificate
}

// WatchCertificates adds the problems of certificates and of the web configuration.
func (m *Monitor) WatchCertificates(c Certificates) { m.certificates.Store(&c) }

// clientChain is the chain of a client certificate, with the texts that it was parsed from.
type clientChain struct {
	cert, authorities []byte
	chain             trust.Chain
}

// readClientCertificates parses those that have changed. The clients report the ones that they can't use.
func (c *checker) readClientCertificates() {
	watched := c.certificates.Load()
	if watched == nil {
		return
	}
	current := map[secretfile.ClientCertificate]clientChain{}
	for _, source := range watched.Clients() {
		if _, done := current[source]; done {
			continue
		}
		known := c.clientCertificates[source]
		if cert, authorities := source.Read(); !bytes.Equal(cert, known.cert) || !bytes.Equal(authorities, known.authorities) {
			known = clientChain{cert: cert, authorities: authorities}
			known.chain, _ = trust.PresentedChain(cert, authorities, c.opts.Clock.Now())
		}
		current[source] = known
	}
	c.clientCertificates = current
}

func (c *checker) tlsConditions() (conditions []Condition) {
	watched := c.certificates.Load()
	if watched == nil {
		return nil
	}
	web := watched.Web.Status()
	if web.Err != nil {
		conditions = append(conditions, Condition{ID: webConfigRefused, Text: web.Err.Error()})
	}
	if web.Pending != "" {
		conditions = append(conditions, Condition{ID: webConfigPending, Text: web.Pending})
	}
	if web.PlainSender != "" {
		conditions = append(conditions, Condition{ID: plainHTTPRefused, Text: web.PlainSender})
	}
	if member := c.member.Load(); member != nil {
		if nodes := member.Cluster.Distrusted(); len(nodes) > 0 {
			conditions = append(conditions, Condition{ID: certificateUntrusted, Text: nodes[0].Node + "\n" + nodes[0].Reason, Count: int64(len(nodes))})
		}
	}

	now := c.opts.Clock.Now()
	if watched.Cluster != nil {
		conditions = appendExpiry(conditions, clusterUse, "", watched.Cluster.Chain().Due(now), now)
	}
	conditions = appendExpiry(conditions, webUse, "", web.Chain.Due(now), now)
	file, due := firstDue(c.clientCertificates, now)
	return appendExpiry(conditions, clientUse, file, due, now)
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

// appendExpiry appends the condition of a certificate that is due for renewal, unless that is nil.
func appendExpiry(conditions []Condition, use, file string, due *x509.Certificate, now time.Time) []Condition {
	if due == nil {
		return conditions
	}
	severity := Warning
	if trust.Critical(due, now) {
		severity = Critical
	}
	subject := due.Subject.String()
	if subject == "" {
		subject = strings.Join(due.DNSNames, ", ")
	}
	text := fmt.Sprintf("%s\n%s\n%.60q\n%s", use, severity, subject, file)
	return append(conditions, Condition{ID: certificateEnds, Text: text, Count: due.NotAfter.Unix()})
}

func describeCertificateEnds(l *list, n *cluster.NodeStatus, s Condition) Problem {
	use, rest, _ := strings.Cut(s.Text, "\n")
	severity, rest, _ := strings.Cut(rest, "\n")
	subject, file, _ := strings.Cut(rest, "\n")
	if subject == "" {
		subject = "(" + use + ")"
	}

	p := Problem{about: use, Severity: Warning}
	var purpose, effect string
	switch use {
	case webUse:
		purpose, effect = "for HTTPS", "clients refuse new connections to it"
		p.Mend = "Renew it in the files that --web.config.file names. The node uses them at once."
	case clientUse:
		purpose, effect = "as a client, with "+cmp.Or(file, "an inline tls_config.cert"), "servers refuse its new connections"
		p.Mend = "Renew it there. The node uses a new file for the next request, and an inline certificate after a reload."
	default:
		purpose, effect = "for connections between nodes", "it can't restart, or connect to other nodes again. Open connections stay up"
		p.Mend = "Renew it in --cluster.tls-cert-file or --cluster.tls-ca-file, then reload the node (SIGHUP)."
	}

	end, verb := time.Unix(s.Count, 0), "expires"
	if l.Now.After(end) {
		verb, p.Severity = "expired", Critical
	}
	if Severity(severity) == Critical {
		p.Severity = Critical
	}
	p.Text = fmt.Sprintf("The certificate %s, which %s needs %s, %s on %s. From then on, %s.", subject, n.Name, purpose, verb, timeText(end), effect)
	return p
}

func describeCertificateUntrusted(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	other, reason, _ := strings.Cut(s.Text, "\n")
	return Problem{
		Text: fmt.Sprintf("%s can't open new connections to %s%s: %s. Open connections stay up until either node restarts.",
			n.Name, other, others(s.Count, "(and %d more)"), reason),
		Mend: "Add the CAs of both certificates to --cluster.tls-ca-file on all nodes, and reload them. Remove the old CA only after every node has a certificate from the new one. " +
			"With --cluster.key-file, give all nodes the same keys instead.",
	}
}

func describeWebConfigRefused(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s keeps its previous web configuration: %s.", n.Name, strings.TrimSuffix(s.Text, ".")),
		Mend: "Correct --web.config.file or the files that it names. The node reads them again within a second. A restart would use them as they are, or fail.",
	}
}

func describeWebConfigPending(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("The web configuration of %s has changed, but it takes a restart to %s.", n.Name, s.Text),
		Mend: "Restart the node, or undo the change. docs/operations/security.md shows how to turn TLS on without losing samples.",
	}
}

func describePlainHTTPRefused(_ *list, n *cluster.NodeStatus, s Condition) Problem {
	return Problem{
		Text: fmt.Sprintf("%s serves HTTPS, but gets plain HTTP requests from %s. It answers 503, so senders retry until their buffers are full.", n.Name, s.Text),
		Mend: "Change the client's URL to https. Prometheus discards its backlog if you do that now, so first read docs/operations/security.md.",
	}
}

// suspectKeys replaces the advice on nodes that seem to be dead, if they may just have another key. Removing them, or recovering
// without them, could split the cluster.
func (l *list) suspectKeys() {
	for i := range l.found {
		if p := &l.found[i]; l.KeysDiffer && (p.ID == "node-dead" || p.ID == "voters-no-leader") {
			p.Text += " This node receives gossip with another key than its own, so the nodes may be running, but with different keys."
			p.Mend = "Give all nodes the same file in --cluster.key-file or --cluster.gossip-key-file, and reload them. " +
				"Restart those that lack the flag, and start those that are down. The log names the senders of that gossip."
			p.Command = ""
		}
	}
}
