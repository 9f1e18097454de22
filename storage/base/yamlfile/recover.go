package yamlfile

import (
	"fmt"
	"runtime"
	"strings"
)

// Recover turns a panic into an error of the file at path, so that no file can end the process. Defer it in a function that reads
// a file and changes nothing.
func Recover(path string, err *error) {
	if p := recover(); p != nil {
		*err = In(path, fmt.Errorf("reading this file, or one that it names, has caused a panic in %s; please report this bug: %v", panicSite(), p))
	}
}

// panicSite returns the function that has panicked. It must be called by the deferred function.
func panicSite() string {
	const skipped = 3 // runtime.Callers, this function and the deferred one
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(skipped, callers[:])])
	for {
		frame, more := frames.Next()
		if !more || !strings.HasPrefix(frame.Function, "runtime.") {
			return frame.Function
		}
	}
}
