// Package printable escapes the characters with which a user's text could control a terminal, reorder a line or hide in it. Commands
// and logs use it for everything that they write.
package printable
