package fallback

// An Original is the SQL or LDAP table that a raft table with a source has replaced. For example, mysql:/etc/postfix/alias.cf is the
// original of the raft table "alias". Postfix gets the answers of the original, and those of the raft table while its server fails.
//
// It is plain data, so that the front end can use a stored one while the agent is down. The JSON names must therefore not change.
type Original struct {
	Name   string `json:"name"`   // its maptype:mapname
	Server string `json:"server"` // as in a Copy

	// HasMirror says that Postfix also reads the raft table from a local file, which the server's answers do not keep current.
	HasMirror bool `json:"mirrored,omitempty"`

	IsEmptied   bool `json:"emptied,omitempty"` // as in a Copy
	IsShareable bool `json:"-"`                 // as in a Copy
}

// StandIn describes the raft table of the original as a Copy, for the code that treats both alike. That Copy has no answers of its own.
func (o Original) StandIn(raftTable string) Copy {
	return Copy{Table: raftTable, Server: o.Server, IsEmptied: o.IsEmptied, IsShareable: o.IsShareable}
}

// Originals are the originals of a relay, by the names of their raft tables. They must not change once they are in use.
type Originals map[string]Original
