// Package cli has what the commands of barograph share, so that none of them depends on another.
//
// A Target is the server that the flags and the environment name. It chooses the credentials, and returns a client of package
// apiclient. An API uses it for the endpoints that respond with a status or a report.
//
// A command writes to Streams, which escape everything but line feeds and tabs, because labels and messages come from other users
// and servers. Escape also replaces those two, for a value within a line or a cell. Only WriteData and a command's own control
// sequences bypass the escaping. A Progress bar is drawn, and a Confirmation asked for, only on a terminal.
//
// The other functions parse the values of flags that several commands have, and print times, amounts and tables in the same way
// everywhere. An error about a value names its flag.
package cli
