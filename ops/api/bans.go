package api

// An UnbanRequest asks to lift the bans of a jail; see tables.Unban. The key, if there is one, is in the query.
type UnbanRequest struct {
	Jail string `json:"jail,omitempty"` // empty means all jails of the host
	Host string `json:"host"`
}

// A BanRequest asks to ban the key in the query on behalf of a jail; see tables.Ban.
type BanRequest struct {
	Jail     string `json:"jail"`
	Host     string `json:"host"`
	Value    string `json:"value"`
	Duration string `json:"duration"` // see dict.ParseDuration
	Note     string `json:"note,omitempty"`
}

// A BanReply is the reply to a BanRequest or an UnbanRequest.
type BanReply struct {
	Changed bool `json:"changed"`
	Lifted  int  `json:"lifted,omitempty"` // the number of keys on which a ban was lifted

	// Queued means that the change has not been made yet, and that the agent will make it as soon as it can. All other fields are then
	// zero.
	Queued bool `json:"queued,omitempty"`

	Review
}
