// Package excerpt shortens texts for errors, logs and fields of limited size, and never splits a character.
//
// A text that fits its limit is returned unchanged. Otherwise a marker, such as "…", takes the place of what is left out. Limits
// count bytes unless a function's name says runes, and do not include the marker except in Within.
//
// A byte that is not valid UTF-8 counts as a character, and is kept, so that an error can quote it. A caller that needs valid UTF-8
// applies strings.ToValidUTF8 to the result.
//
// The package has no dependencies and lives under storage so that every other package may import it.
package excerpt
