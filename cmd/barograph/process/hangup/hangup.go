package hangup

import (
	"os"
	"os/signal"
	"syscall"
)

func init() {
	if len(os.Args) > 1 && os.Args[1] == "serve" { // Other commands end with their terminal.
		signal.Ignore(syscall.SIGHUP)
	}
}
