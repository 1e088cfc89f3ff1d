package mta

// When a raft table has replaced an SQL or LDAP table, that table is called its original. The proxymap server confirms each miss of the raft
// table with it, so that a new mailbox works before the next sync. This file lets a trace make the same lookups.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/proxy"
)

// originalLimit is how long a lookup in an original may take. The proxymap server is less patient, but has no process to start first.
const originalLimit = 2 * time.Second

var errLoginAvoided = fmt.Errorf("its server may refuse the login, and is left alone: %w", dict.ErrRetry)

// OriginalOf returns the type:name of the table with which the instance confirms the misses of a raft table, or "".
func (i *Instance) OriginalOf(raftTable string) string {
	original := i.wantedOriginalOf(raftTable)
	if original == "" || !i.isApproved(original) {
		return ""
	}
	return original
}

// UnapprovedOriginalOf returns the original of a raft table if only proxy_read_maps keeps the instance from using it, and otherwise "".
func (i *Instance) UnapprovedOriginalOf(raftTable string) string {
	if i.OriginalOf(raftTable) != "" {
		return ""
	}
	return i.wantedOriginalOf(raftTable)
}

func (i *Instance) wantedOriginalOf(raftTable string) string {
	confirmer, ok := i.fallbacks.(proxy.Confirmer)
	if !ok {
		return ""
	}
	return confirmer.Originals()[raftTable].Name
}

// isApproved reports whether the proxymap service may open a table.
func (i *Instance) isApproved(table string) bool {
	if i.readApproval == nil {
		service := cmp.Or(i.Config.Transport(i.Config.Value("proxymap_service_name")), i.Config.Master())
		i.readApproval = proxy.ParseApproval(service.Value("proxy_read_maps"))
	}
	return i.readApproval.Allows(table)
}

// LookUpOriginal looks up a key in a table that OriginalOf has returned. An error is a dict.ErrRetry if the server is at fault, and the
// Instance then does not ask that table again.
func (i *Instance) LookUpOriginal(ctx context.Context, original, key string) (route.Answer, error) {
	if err := i.originalFailures[original]; err != nil {
		return route.Answer{}, err
	}
	guard, isGuarded := i.fallbacks.(LoginGuard)
	if isGuarded && guard.MustAvoid(original) {
		return route.Answer{}, errLoginAvoided
	}

	limited, cancel := context.WithTimeout(ctx, originalLimit)
	defer cancel()
	answer, err := i.lookupOther(limited, "proxy:"+original, key, 0)
	switch {
	case err != nil && limited.Err() != nil:
		err = fmt.Errorf("its server has not answered within %v: %w", originalLimit, dict.ErrRetry)
	case !errors.Is(err, dict.ErrRetry):
		return answer, err
	case isGuarded:
		guard.NoteFailure(original)
	}
	i.originalFailures[original] = err
	return route.Answer{}, err
}
