package mta

// Postfix has no timeout for an SQL query, and a check may run for ten minutes. This file keeps one server that hangs from using up all
// of that time, so that the other tables are still checked.

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/ops/route"
)

// lookupLimit is how long one lookup may take. It exceeds the ten seconds after which Postfix tries the next LDAP server.
const lookupLimit = 15 * time.Second

var errUnresponsive = fmt.Errorf("the table has not answered within %v", lookupLimit)

// lookupInTime calls lookupOther, and returns errUnresponsive if that takes longer than lookupLimit. The Instance then returns the same
// error for all further keys of the table, without waiting again.
func (i *Instance) lookupInTime(ctx context.Context, table, key string, flags dict.Flags) (route.Answer, error) {
	if i.unresponsive[table] {
		return route.Answer{}, errUnresponsive
	}
	ctx, cancel := context.WithTimeoutCause(ctx, lookupLimit, errUnresponsive)
	defer cancel()

	answer, err := i.lookupOther(ctx, table, key, flags)
	if err != nil && errors.Is(context.Cause(ctx), errUnresponsive) {
		i.unresponsive[table] = true
		return route.Answer{}, errUnresponsive
	}
	return answer, err
}
