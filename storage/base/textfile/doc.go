// Package textfile reads text files as people save them.
//
// Editors and shells may write a byte-order mark, or UTF-16 with one (Notepad, PowerShell's redirection). Barograph reads all files
// from users with this package, so that it treats them alike, and explains their mistakes alike. UTF-8 passes unchanged, and so do
// carriage returns.
//
// Only imports and responses may be compressed: see Decompress.
package textfile
