// Package datadir protects a data directory from two mistakes with its path, and from other users.
//
// Check keeps a node from starting one level too deep or too high, such as in data/rules instead of data. It would take the Raft log
// in rules/store for its own store. The folders are recognized by their contents, since a mount or a symbolic link hides their names.
//
// Guard notices that the directory was replaced while the node is running, usually by a copy on a larger disk. Open files stay in the
// original, while new ones would be created in the copy, so that the next flush would leave neither of them complete. Guard
// ends the process first, and leaves a mark in the copy. Check refuses that, so that no supervisor restarts the node on outdated samples,
// or on a Raft log that lacks acknowledged entries.
//
// MakePrivate keeps the other users of the machine out of the files in the directory.
package datadir
