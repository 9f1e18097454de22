package access

// Body is what a route accepts as the body of a request. With the zero value, its handler never sees one.
type Body struct {
	// MaxBytes limits the size of the body, which is received as a whole before the handler runs.
	MaxBytes int64
	// Cost is how many bytes of memory each of its bytes takes once it is parsed.
	Cost int64
	// IsWrite is set instead if the handler reads the body through package intake, within the configured limits of writes.
	IsWrite bool
}

// formCost is for the body, the parser's copy, its string, and the decoded parameters.
const formCost = 4

// The bodies of the routes.
var (
	noBody    = Body{}
	writeBody = Body{IsWrite: true}

	// queryForm is as large as in Prometheus. A panel with several selectors of 10,000 hosts takes 3 to 5 MB once it is encoded.
	queryForm = Body{MaxBytes: 10 << 20, Cost: formCost}
	// commandForm has a few flags and names.
	commandForm = Body{MaxBytes: 64 << 10, Cost: formCost}
	// retentionForm has room for expiry.MaxBytes in which each byte is escaped.
	retentionForm = Body{MaxBytes: 256 << 10, Cost: formCost}
	// readBody is a compressed request of remote read, as large as in Prometheus.
	readBody = Body{MaxBytes: 32 << 20, Cost: 4}

	// groupBody is a rule group. YAML takes hundreds of bytes for each of its nodes.
	groupBody = Body{MaxBytes: 4 << 20, Cost: 32}
	// alertsBody is decoded in batches, and silenceBody all at once.
	alertsBody  = Body{MaxBytes: 16 << 20, Cost: 16}
	silenceBody = Body{MaxBytes: 256 << 10, Cost: 64}

	// regionBody is larger than the matchers of the longest query.
	regionBody = Body{MaxBytes: 8 << 20, Cost: 4}
	// followBody is what a standby asks for, and siteBody what another site does.
	followBody = Body{MaxBytes: 1 << 20, Cost: 16}
	siteBody   = Body{MaxBytes: 1 << 10, Cost: 4}

	// symbolsBody is a list of addresses, whose names are buffered for the response.
	symbolsBody = Body{MaxBytes: 1 << 20, Cost: 16}
)
