// Package migrate has what the commands that send data to a server share. KindOfInput and CheckFileStart recognize the input of an
// import, and say what to do with one that cannot be imported. A Destination sends what is not stored as chunks by remote write.
//
// The commands themselves are in the packages below it:
//
//	fileimport   import FILE
//	dirimport    import DIRECTORY and import URL
//	backups      restore, backup now, backup list and backup check
//	backfill     rules backfill
//	export       export
//	compare      compare
package migrate
