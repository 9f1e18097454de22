// Package filemode keeps the other users of a machine out of existing files. The umask of the process covers only new ones.
package filemode
