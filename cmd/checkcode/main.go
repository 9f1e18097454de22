package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	findings, err := check(os.Args[1:])
	if err != nil {
		fmt.Fprintln(os.Stderr, "checkcode:", err)
		os.Exit(2)
	}

	for _, finding := range findings {
		fmt.Println(finding)
	}
	if len(findings) > 0 {
		os.Exit(1)
	}
}

// check runs the check that the arguments name, in the current directory.
func check(args []string) (findings []string, err error) {
	switch {
	case len(args) == 1 && args[0] == "types":
		return checkTypes(".")
	case len(args) == 2 && args[0] == "assignments":
		return checkAssignments(".", args[1])
	default:
		return nil, errors.New("usage: checkcode types | checkcode assignments COMMIT")
	}
}
