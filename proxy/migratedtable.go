package proxy

import (
	"postraft/proxy/internal/failover"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// A migratedTable is the backend of a raft table that may have replaced an SQL or LDAP table in main.cf. That table is called its original:
// raft:boxes may have the original mysql:/etc/postfix/boxes.cf, from whose server it is synchronized.
//
// The server still owns the data, so package failover sends each lookup there, and uses the raft table only while the server is down.
// Open, update, delete and sequence are inherited from raftTable.
//
// A table can gain or lose its original while a client has it open. So a Server with Config.Catalog gives all raft tables this backend.
type migratedTable struct {
	*raftTable
}

func (t migratedTable) lookup(r *request, mode nonblock.Mode) (wire.Reply, error) {
	if !r.query.IsStarted() {
		r.query.StartRaft(t.session.failover, r.resolved(), t.raftTable)
	}
	result, err := t.session.runQuery(r, mode)
	if err != nil {
		return wire.Reply{}, err
	}
	if result.Origin == failover.NotForwarded {
		return t.lookupLocally(r, mode)
	}

	// The reply is encoded again, because since Postfix 3.11 it would otherwise give the client the flags of the original.
	return wire.Reply{Status: result.Reply.Status, Value: result.Reply.Value}, nil
}

// lookupLocally answers from the raft table, because it has no original, or because an operator has overridden the key.
func (t migratedTable) lookupLocally(r *request, mode nonblock.Mode) (wire.Reply, error) {
	reply, err := t.raftTable.lookup(r, mode)
	if err != nil {
		return wire.Reply{}, err
	}
	if reply.Status == wire.OK {
		t.session.failover.NoteFound(r.resolved())
	}
	return reply, nil
}
