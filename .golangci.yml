# The linters are few and chosen; fix what they find rather than silence them. A nolint says why.
version: "2"

linters:
  default: none
  enable:
    - errcheck
    - errorlint
    - forbidigo
    - godot
    - govet
    - ineffassign
    - misspell
    - nolintlint
    - revive
    - sloglint
    - staticcheck
    - unconvert
    - unused
    - usetesting
  settings:
    errcheck:
      exclude-functions:
        # Writes to a client or a terminal: whoever does not read them has left.
        - fmt.Fprint
        - fmt.Fprintf
        - fmt.Fprintln
        # Closing what was only read.
        - (io.Closer).Close
        - (io.ReadCloser).Close
        - (*os.File).Close
        - (net.Conn).Close
        - (net.Listener).Close
    forbidigo:
      forbid:
        - pattern: ^synctest\.Test$
          msg: use bubble.Test of storage/storagetest
        - pattern: \.(FormValue|PostFormValue|FormFile|ParseMultipartForm|MultipartReader|ReadForm)$
          msg: it may write an upload to disk; use the request's URL, or form.Parse of storage/base/form
    govet:
      disable:
        - stdmethods # Iterators of Prometheus' kind have a Seek of their own.
    nolintlint:
      require-explanation: true
      require-specific: true
    revive:
      rules:
        - name: exported
        - name: package-comments
        - name: receiver-naming
        - name: error-naming
        - name: error-strings
        - name: var-naming
        - name: context-as-argument
    staticcheck:
      # Without the quick fixes, which are matters of taste.
      checks: [all, -QF1*, -ST1000, -ST1003, -ST1016, -ST1020, -ST1021, -ST1022]
    sloglint:
      kv-only: true
      static-msg: true
  exclusions:
    rules:
      - path: _test\.go
        linters: [errcheck]
      - path: ^storage/storagetest/bubble/
        linters: [forbidigo]
      # The servers that tests set up get no uploads.
      - path: _test\.go
        text: storage/base/form
        linters: [forbidigo]
      # Folders of a run that is over.
      - path: ^(bench|cmd/dist)/
        text: os.RemoveAll
        linters: [errcheck]
      # Older versions of Grafana cannot read the newer dashboard schema.
      - path: ^cmd/dist/dashboards/
        text: SA1019.*dashboardv2
        linters: [staticcheck]
      # Nodes of earlier releases can decode only S2, and memory does not need a second codec.
      - path: ^ingest/
        text: SA1019.*s2\.Encode
        linters: [staticcheck]

formatters:
  enable:
    - gci
    - gofumpt
  settings:
    gci:
      sections:
        - standard
        - default
        - prefix(github.com/barograph-db/barograph)

issues:
  max-issues-per-linter: 0
  max-same-issues: 0
