// Package buildversion gives a version to a program that was built without the Makefile, as by go install.
package buildversion
