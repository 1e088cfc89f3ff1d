package fallback

// An Original is the SQL or LDAP table that a raft table with a source has replaced. For example, mysql:/etc/postfix/alias.cf is the
// original of the raft table "alias". The raft table is a few seconds old, so each of its misses is confirmed with the original.
//
// It is plain data, so that the front end can use a stored one while the agent is down. The JSON names must therefore not change.
type Original struct {
	Name   string `json:"name"`   // its maptype:mapname
	Server string `json:"server"` // as in a Copy

	IsShareable bool `json:"-"` // as in a Copy
}

// Originals are the originals of a relay, by the names of their raft tables. They must not change once they are in use.
type Originals map[string]Original
