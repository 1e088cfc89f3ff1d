// Package helpdesk has the tasks of somebody who looks after addresses and domains, and does not think in tables: a person arrives or
// leaves, a domain is removed, or mail is forwarded during a holiday.
//
// A Desk turns such a task into edits, and submits them through the session of its caller, which checks the rights. The packages below
// this one do the planning: people for addresses, domains for domains, and listing for searches in large tables.
package helpdesk

import (
	"postraft/ops/relays/site"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A Desk performs the tasks of one caller. It is cheap, needs no closing, and is safe for concurrent use.
type Desk struct {
	*service.Session
	rights auth.Rights
	node   tables.Node
	relays *site.Site
}

// New returns the desk for a session.
func New(session *service.Session, relays *site.Site) *Desk {
	return &Desk{Session: session, rights: session.Rights(), node: session.Node(), relays: relays}
}
