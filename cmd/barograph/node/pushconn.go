package node

import "context"

// pushConns has no connections: net/http serves all of them.
type pushConns struct{}

func (*pushConns) stop(context.Context) {}
