// Package yamlfile reads YAML files with errors that help their authors: the configuration, rule files, tests of rules,
// groups for the rule API, and the web configuration.
//
//	text ──Parse──► File ─┬─ Documents: those that hold something
//	          │           └─ Decode ──► a struct
//	          ▼                │
//	        Error: line, cause ◄┘
//
// The YAML library reports the line where it gave up, or where that block began, in the words of a parser. Parse finds
// the line that makes the text invalid. It looks there and in the line before for common mistakes (a tab, a missing
// space, quotes in quotes), and names them. Decode reports the line of each invalid value and each unknown key.
//
// Errors quote the line, unless it may have a secret.
package yamlfile
