// Package config reads a node's command line (Flags) and its configuration file (File), and converts both to the options
// of the other packages. It also derives the default limits from the memory of the process (Memory).
//
// The file has the syntax of prometheus.yml, with Barograph's own keys under barograph. Sections that other packages
// parse, such as scrape_configs, are kept as written (Section). If a flag and a key set the same thing, the flag wins.
//
//	command line ── Flags.Register ──> Flags ── Load ──> File
//	                                     └───── Override(File.Barograph) ──> the settings in force
//
// Load reports all errors of a file at once, each with its line. A File is immutable, and safe for concurrent use.
package config
