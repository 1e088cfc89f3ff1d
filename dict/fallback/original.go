package fallback

// A migration can replace an SQL or LDAP table in main.cf with a replicated table, called a raft table, that is synchronized from it. The
// replaced table is the "original". For example, mysql:/etc/postfix/alias.cf is the original of the raft table "alias". Postfix still gets
// the answers of the original, and those of the raft table only while the database server fails.

// An Original describes the SQL or LDAP table that a raft table has replaced. It is stored for the times when the agent is down, so the
// JSON names must not change.
type Original struct {
	Name   string `json:"name"`   // its maptype:mapname
	Server string `json:"server"` // see Copy.Server

	// HasMirror says that Postfix also reads the raft table from a local file, which the server's answers do not keep current.
	HasMirror bool `json:"mirrored,omitempty"`

	IsEmptied   bool `json:"emptied,omitempty"` // see Copy.IsEmptied
	IsShareable bool `json:"-"`                 // see Copy.IsShareable
}

// StandIn describes the raft table of the original as a Copy, for the code that treats both alike. That Copy has no answers of its own.
func (o Original) StandIn(raftTable string) Copy {
	return Copy{RaftTable: raftTable, Server: o.Server, IsEmptied: o.IsEmptied, IsShareable: o.IsShareable}
}

// Originals are the originals of a relay, by the names of their raft tables. They must not change once they are in use.
type Originals map[string]Original
