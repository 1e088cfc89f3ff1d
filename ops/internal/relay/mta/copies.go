package mta

import (
	"context"
	"errors"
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
	// Has reports whether a table has a copy.
	Has(table string) bool

	// IsSuspect reports whether the server of such a table is known to have trouble.
	IsSuspect(table string) bool

	// Lookup returns the answer of the copy for a folded key.
	Lookup(table string, key []byte) (fallback.Answer, error)
}

// A LoginGuard is a Copies that keeps the agent's lookups from locking an account with a wrong password.
type LoginGuard interface {
	// MustAvoid reports whether the server of a table must not be asked.
	MustAvoid(table string) bool

	// NoteFailure records that the server of a table has failed.
	NoteFailure(table string)
}

func (i *Instance) hasCopy(table string) bool {
	return i.copies != nil && i.copies.Has(table)
}

// lookupOrUseCopy is lookupInTime for a proxied table that has a copy.
func (i *Instance) lookupOrUseCopy(ctx context.Context, table, key string, flags dict.Flags) (route.Answer, error) {
	guard, isGuarded := i.copies.(LoginGuard)
	if isGuarded && guard.MustAvoid(table) {
		i.usedCopies[table] = true
	}
	if !i.usedCopies[table] {
		isSuspect := i.copies.IsSuspect(table)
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
		i.usedCopies[table] = true
	}
	answer, err := i.copies.Lookup(table, dict.Fold([]byte(key)))
	return route.Answer{Found: answer.Found, Value: answer.Value}, err
}

// UsedCopies returns the tables whose servers have failed, and whose fallback copies the Instance has asked instead.
func (i *Instance) UsedCopies() []string {
	return slices.Sorted(maps.Keys(i.usedCopies))
}
