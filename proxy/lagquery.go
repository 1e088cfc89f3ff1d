package proxy

// virtual(8) reads a mirror, which may lack a new mailbox. Before it bounces mail for an unknown user, its delivery status filter
// therefore looks the address up in a lag query: the table proxy:static:postraft-lag-NAME, where NAME is the raft table behind the
// mirror. "Found" defers the mail, and "not found" lets it bounce.
//
// Invariant: a lag query answers "found" whenever it is in doubt, and never RETRY, because Postfix ignores the errors of such a filter. The
// table has the type static for the same reason: if the query reaches the stock proxymap(8), a static table finds every key there.
//
// local(8) makes the same query with a name that has no domain. While its mail for one member of an alias is deferred, it forwards to none
// of the others. So on standby, where nothing is certain, such a name is not found.

import (
	"bytes"
	"context"
	"fmt"
	"time"

	"postraft/dict"
	"postraft/proxy/internal/failover"
)

// LagQueryPrefix, followed by the name of a raft table, is the name of its lag query.
const LagQueryPrefix = "static:postraft-lag-"

// mirrorDelay is how long a new entry on an SQL or LDAP server may take to reach its raft table, whose syncs can be a minute apart.
const mirrorDelay = 2 * time.Minute

var errLagQueryOnlyLookups = fmt.Errorf("%w: this table supports only lookups", dict.ErrConfig)

// A MailboxChecker answers lag queries.
type MailboxChecker interface {
	// LacksMailbox reports whether a raft table is current, and has no entry that virtual(8) would find for an address. It returns
	// false if it cannot tell. instance is Service.Instance. The event loop never calls it.
	// For a name without a domain, it reports whether the mirror of an alias table can be trusted to have all aliases of that user.
	LacksMailbox(instance, table, address string) bool
}

// newLagQuery returns the lag query of a raft table. Approval of the raft table is enough to use it.
func (o *openTables) newLagQuery(name, raftName string) *table {
	query := &lagQuery{
		checker:   o.session.server.cfg.Mailboxes,
		site:      &o.session.server.failover,
		instance:  o.session.service.Instance,
		raftTable: raftName,
	}
	local := &raftTable{session: o.session, name: name, handle: query, writes: allWritesAllowed{}}
	isApproved := o.approval.Allows(name) || o.approval.Allows(dict.RaftType+":"+raftName) || o.approval.allowsAllRaft()
	return &table{name: name, isDenied: !isApproved, backend: local, local: local}
}

// A lagQuery implements Table.
type lagQuery struct {
	checker   MailboxChecker // nil if nothing is certain, as on standby
	site      *failover.Site
	instance  string
	raftTable string
}

func (q *lagQuery) Lookup(address []byte) (value []byte, found bool, err error) {
	isKnownToLack := len(address) > 0 && q.checker != nil && q.checker.LacksMailbox(q.instance, q.raftTable, string(address))
	isLocalUser := len(address) > 0 && !bytes.Contains(address, []byte("@"))
	// The server cannot be asked for all aliases that begin with a name. But smtpd(8) has accepted a new one only because the server has found it.
	mayBeNewOnServer := isLocalUser && q.site.HasNewKeySince(q.raftTable, time.Now().Add(-mirrorDelay))
	isLocalUserOnStandby := isLocalUser && q.checker == nil
	if (isKnownToLack || isLocalUserOnStandby) && !mayBeNewOnServer {
		return nil, false, nil
	}
	return []byte("lag"), true, nil
}

func (q *lagQuery) Next([]byte) (key, value []byte, found bool, err error) {
	return nil, nil, false, errLagQueryOnlyLookups
}

func (q *lagQuery) DeleteIf(context.Context, []byte, []byte) (bool, error) {
	return false, errLagQueryOnlyLookups
}

func (q *lagQuery) Kind() dict.Flags                             { return dict.Fixed }
func (q *lagQuery) Create(context.Context) error                 { return errLagQueryOnlyLookups }
func (q *lagQuery) Update(context.Context, []byte, []byte) error { return errLagQueryOnlyLookups }
func (q *lagQuery) Delete(context.Context, []byte) (bool, error) {
	return false, errLagQueryOnlyLookups
}
func (q *lagQuery) WriteWithin() time.Duration { return 0 }
