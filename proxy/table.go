package proxy

import (
	"slices"
	"strings"

	"postraft/dict"
)

const maxCachedTables = 1024 // for each connection

// A table is the result of resolving and approving a table name of a request. Each connection caches its tables.
type table struct {
	name     string // maptype:mapname, without "proxy:"
	raftName string // empty if this is not a raft table
	handle   Table  // nil if the stock proxymap(8) answers
	denied   bool   // not approved, or not a raft table and there is no Passthrough
	invalid  bool   // name is not a valid table name

	counters *tableCounters
}

// isRaft reports whether this server has the table. Requests for any other table are forwarded to the stock proxymap(8).
func (t *table) isRaft() bool {
	return t.handle != nil
}

// table returns the table with this name. Its approval is checked only once, until the Approval or the aliases change.
func (c *conn) table(name []byte) *table {
	if t := c.cachedTable(name); t != nil {
		return t
	}
	t := &table{name: dict.TrimProxy(string(name))}
	c.fillTable(t)
	if !t.invalid && !t.denied {
		c.s.denials.remove(denialKeyOf(c.svc, t.name))
	}
	if t.raftName != "" && (!t.denied || c.exists(t)) {
		t.counters = c.counters.table(t.raftName)
	} else {
		t.counters = c.counters.table("")
	}
	if !t.invalid && !t.denied && len(t.name) == len(name) { // anything else a client could make up without limit
		c.tables[t.name] = t
	}
	return t
}

// cachedTable returns an approved table that the connection has used before, or nil.
func (c *conn) cachedTable(name []byte) *table {
	approved := c.svc.approved.Load()
	aliases := c.s.aliases.Load()
	if approved != c.approved || aliases != c.aliases || len(c.tables) >= maxCachedTables {
		c.approved = approved
		c.aliases = aliases
		c.tables = map[string]*table{}
	}
	return c.tables[string(name)]
}

// fillTable sets the fields of t that follow from its name.
func (c *conn) fillTable(t *table) {
	parsed, err := dict.ParseName(t.name)
	if err != nil {
		t.invalid = true
		c.refuse(t, "name", "invalid table name %q", shortened(t.name))
		return
	}
	if raftTable, isLagQuery := strings.CutPrefix(t.name, LagQueryPrefix); isLagQuery {
		c.fillLagQuery(t, raftTable)
		return
	}
	raft, isRaft := c.aliases.resolve(parsed)
	if isRaft {
		if err := dict.CheckTableName(raft); err != nil {
			t.invalid = true
			c.refuse(t, "name", "invalid name of a raft table, %q: %v", shortened(t.name), err)
			return
		}
		t.raftName, t.handle = raft, c.s.cfg.Tables.Table(raft)
	}
	approved := c.approved.Allows(t.name) || isRaft && c.approved.allowsAllRaft()
	served := isRaft && !dict.IsReserved(raft) || !isRaft && c.svc.Passthrough != nil
	t.denied = !approved || !served
}

func (c *conn) exists(t *table) bool {
	_, _, err := t.handle.Lookup(nil)
	return err == nil
}

// deny reports a denied table. Its log lines are those of proxymap(8), so that existing log filters match. It returns
// false if the connection must end without a reply, because main.cf is about to be read again.
func (c *conn) deny(t *table) bool {
	name := shortened(t.name)
	parameter, access := c.svc.parameter()
	if c.approved.Allows(t.name) {
		c.refuse(t, "passthrough", "table %q is not a raft table and there is no passthrough: %s", name, c.svc.Hint)
		return true
	}
	if c.approved.allowsAllRaft() && t.raftName == "" { // no list would help
		c.refuse(t, "deny", "only raft tables are approved: replace proxy:%s by %s in main.cf "+
			"(request for unapproved table: %q)", name, name, name)
		return true
	}
	if c.svc.RefreshApproval != nil && c.svc.RefreshApproval() {
		return false
	}
	c.refuse(t, "deny", "to approve this table for %s access, list proxy:%s in %s (request for unapproved table: %q)",
		access, name, parameter, name)
	return true
}

// kindOf returns the flag Fixed or Pattern for a table that cannot be asked now.
func (s *Server) kindOf(name string) dict.Flags {
	typ, _, _ := strings.Cut(name, ":")
	if slices.Contains([]string{"cidr", "regexp", "pcre", "tcp", "socketmap", "randmap", "fail"}, typ) || s.patterns.has(name) {
		return dict.Pattern
	}
	return dict.Fixed
}
