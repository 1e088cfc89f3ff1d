package proxy

import (
	"cmp"
	"sync/atomic"
	"time"

	"postraft/proxy/internal/failover"
	"postraft/proxy/internal/stock"
	"postraft/proxy/internal/wire"
	"postraft/proxy/master"
)

// A Passthrough sends requests for tables that are not raft tables to the stock proxymap(8).
type Passthrough = stock.Forwarder

// A Stock is a client of the stock proxymap(8), which runs under another service name. It implements Passthrough with a pool of
// connections, and is safe for concurrent use. Set its fields Dial and Announce before the first request, and call Close in the end.
type Stock = stock.Client

// A Service is one proxymap or proxywrite service of one Postfix instance. All exported fields must be set before the
// first connection.
type Service struct {
	Name        string      // name in master.cf, for logs
	Instance    string      // distinguishes services with the same Name, in repeated warnings and in counts
	Write       bool        // allows updates and deletes
	Announce    bool        // for Postfix 3.6 and later: send the announcement
	Postfix311  bool        // for Postfix 3.11 and later; used only for malformed requests that do not show the version
	SMTPUTF8    bool        // smtputf8_enable in main.cf
	Passthrough Passthrough // nil: deny all tables but raft tables
	Hint        string      // tells the operator in the log how to configure a Passthrough

	// Timeout is ipc_timeout. It limits the wait for the Passthrough, and for a client that stalls within a request. Zero means
	// Postfix's default of one hour.
	Timeout time.Duration

	// RefreshApproval is called before an unapproved table is denied. It returns true if main.cf is about to be read
	// again. Then the server closes the connection without a reply, and the client repeats its request after a second. It
	// may be nil.
	RefreshApproval func() bool

	// Warn gets each warning in addition to Config.Logger. It may be nil, and should not block.
	Warn func(text string)

	// LogRequest gets a line with the table, the key and the status of each request. It may be nil. It must not block, because the event
	// loop calls it.
	LogRequest func(line string)

	// Deferred is called for each lookup that is answered with RETRY because a table is unavailable. It may be nil, and
	// should not block.
	Deferred func()

	approved atomic.Pointer[Approval]
	frontEnd *master.FrontEnd // set by ServeFrontEnd
	caches   failover.Caches
}

func (s *Service) timeout() time.Duration { return cmp.Or(s.Timeout, time.Hour) }

// version returns the version of the protocol that is assumed for a malformed request.
func (s *Service) version() wire.Version {
	if s.Postfix311 {
		return wire.Since311
	}
	return wire.Before311
}

// mayForward reports whether the lookups in a raft table may go to the SQL or LDAP table that it has replaced. The stock proxymap(8) opens
// only approved tables, so the raft table answers alone unless proxy_read_maps lists that one too.
func (s *Service) mayForward(original string) bool {
	return s.Passthrough != nil && !s.Write && s.approved.Load().Allows(original)
}

// Approve replaces the tables that the service may open. Open connections use the new ones from their next request on.
func (s *Service) Approve(a *Approval) { s.approved.Store(a) }

// parameter returns the FILE:PARAMETER that approves tables for the service, and the kind of access as proxymap(8)
// names it in its log.
func (s *Service) parameter() (name, access string) {
	file := "main.cf"
	if a := s.approved.Load(); a != nil && a.File != "" {
		file = a.File
	}
	if s.Write {
		return file + ":proxy_write_maps", "read-write"
	}
	return file + ":proxy_read_maps", "read-only"
}
