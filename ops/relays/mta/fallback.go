package mta

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/route"
)

// A trace or a check gets the answers that Postfix gets. So it turns to the fallback copy of a table when the server fails.

// suspectLimit is how long a lookup waits for a server that is known to have trouble.
const suspectLimit = time.Second

// Copies gives access to the fallback copies of the host, by the maptype:mapname of their tables. It must be safe for concurrent use.
type Copies interface {
	// Has reports whether a table has a fallback copy.
	Has(table string) bool

	// IsSuspect reports whether the server of such a table is known to have trouble.
	IsSuspect(table string) bool

	// Lookup returns the answer of the fallback copy for a folded key.
	Lookup(table string, key []byte) (fallback.Answer, error)
}

// A LoginGuard is a Copies that keeps the agent's lookups from locking an account with a wrong password.
type LoginGuard interface {
	// MustAvoid reports whether the server of a table must not be asked.
	MustAvoid(table string) bool

	// NoteFailure records that the server of a table has failed.
	NoteFailure(table string)
}

func (i *Instance) hasFallback(table string) bool {
	return i.fallbacks != nil && i.fallbacks.Has(table)
}

// errServerFails says that a raft table must answer in place of a server.
var errServerFails = fmt.Errorf("its server does not answer: %w", dict.ErrRetry)

// lookupOrFallBack is lookupInTime for a proxied table that has a fallback copy.
func (i *Instance) lookupOrFallBack(ctx context.Context, table, key string, flags dict.Flags) (route.Answer, error) {
	answer, err := i.askServer(ctx, table, key, flags)
	if !errors.Is(err, errServerFails) {
		return answer, err
	}
	copied, err := i.fallbacks.Lookup(table, dict.Fold([]byte(key)))
	return route.Answer{Found: copied.Found, Value: copied.Value}, err
}

// askServer is lookupInTime for a proxied table in whose place a raft table can answer. It returns errServerFails if that should, and
// then does not ask the server again.
func (i *Instance) askServer(ctx context.Context, table, key string, flags dict.Flags) (route.Answer, error) {
	guard, isGuarded := i.fallbacks.(LoginGuard)
	if i.usedFallbacks[table] || isGuarded && guard.MustAvoid(table) {
		i.usedFallbacks[table] = true
		return route.Answer{}, errServerFails
	}

	isSuspect := i.fallbacks.IsSuspect(table)
	if isSuspect {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, suspectLimit)
		defer cancel()
	}
	answer, err := i.lookupInTime(ctx, "proxy:"+table, key, flags)
	isServerAtFault := isSuspect || errors.Is(err, dict.ErrRetry) || errors.Is(err, errUnresponsive)
	if err == nil || !isServerAtFault {
		return answer, err
	}
	if isGuarded && errors.Is(err, dict.ErrRetry) {
		guard.NoteFailure(table)
	}
	i.usedFallbacks[table] = true
	return route.Answer{}, errServerFails
}

// UsedCopies returns the tables whose servers have failed, so that raft tables have answered instead.
func (i *Instance) UsedCopies() []string {
	return slices.Sorted(maps.Keys(i.usedFallbacks))
}
