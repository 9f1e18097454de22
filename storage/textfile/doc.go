// Package textfile reads text files in any common encoding.
//
// Editors and shells may save a byte-order mark, UTF-16 (Notepad, PowerShell's redirection), or compressed text whose
// name does not say so. Barograph reads all files from users with this package, so that it treats them alike:
//
//	bytes ──> gzip? zstd? ──> UTF-16? byte-order mark? ──> UTF-8
//	          Compression     NewReader
//	          └───────────────── Read ─────────────────┘
//
// Each step depends only on the first bytes. UTF-8 passes unchanged, and so do carriage returns.
package textfile
