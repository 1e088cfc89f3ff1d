// Package clustererr has the errors of package cluster that the API reports by their kind. They are apart from that package, so that a
// program can recognize them without linking Raft.
package clustererr

import (
	"errors"
	"fmt"

	"postraft/dict"
)

// ErrRefused says that the cluster rejects a request. The error text gives the reason.
var ErrRefused = errors.New("refused")

// ErrNoLeader says that there is no leader, or that the leader does not answer. It wraps dict.ErrRetry.
var ErrNoLeader = fmt.Errorf("no leader: %w", dict.ErrRetry)

// ErrNoMember says that no member has the given name or server id.
var ErrNoMember = errors.New("no such member")
