package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"strings"
)

// manuals are the parts of manual pages that programs don't print: a line for the list of all pages, and the end.
var manuals = map[string]struct{ line, end string }{
	"barograph": {"Prometheus-compatible time-series database", `.SH "FILES"
.TP
\fI/etc/barograph/barograph.yml\fR
Configuration of the service.
.TP
\fI/etc/default/barograph\fR, \fI/etc/sysconfig/barograph\fR
More flags of the service, on Debian and on RPM systems.
.TP
\fI/var/lib/barograph\fR
Data of the service.
.SH "SEE ALSO"
barotool(1), https://github.com/barograph-db/barograph
`},
	"barotool": {"print the content of Barograph's files", `.SH "SEE ALSO"
barograph(1)
`},
}

// manual returns the compressed manual page of a program, from what it prints for --help-man.
func (r *release) manual(program, printed string) ([]byte, error) {
	_, body, found := strings.Cut(printed, ".SH \"SYNOPSIS\"")
	if !found {
		return nil, errors.New("the manual page has no synopsis")
	}
	m := manuals[program]
	var out bytes.Buffer
	zipped, err := gzip.NewWriterLevel(&out, gzip.BestCompression)
	if err != nil {
		return nil, err
	}
	fmt.Fprintf(zipped, ".TH %s 1 %s \"Barograph %s\"\n.SH \"NAME\"\n%s \\- %s\n.SH \"SYNOPSIS\"%s\n%s",
		strings.ToUpper(program), r.time.Format("2006-01-02"), r.version, program, m.line, strings.TrimRight(body, "\n"), m.end)
	err = zipped.Close()
	return out.Bytes(), err
}
