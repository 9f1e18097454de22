// Package datadir keeps a node from starting in one of the folders of a data directory, such as data/rules instead of data.
//
// Such a node would take the Raft log in rules/store for its own store, or overwrite the file generation in store/. The folders are
// recognized by their contents, since a mount or a symbolic link hides their names.
package datadir
