package api

import (
	"time"

	"postraft/fsm"
	"postraft/ops/tables/opresult"
)

// A Token lets a person or a script on another host use the API and the console. Tokens are stored
// as JSON in the table dict.TokenTable, so that all nodes know them and snapshots include them.
type Token struct {
	Name string `json:"name"`

	// Tables and Domains restrict the token to these tables, and to the keys of these domains.
	// An empty list means no restriction.
	Tables  []string `json:"tables"`
	Domains []string `json:"domains,omitempty"`

	// Write allows changes. Admin allows managing tokens that have no more rights than this one.
	Write bool `json:"write"`
	Admin bool `json:"admin,omitempty"`

	// Manage allows creating, configuring, renaming and dropping the token's tables. It needs Write, and excludes Domains.
	Manage bool `json:"manage,omitempty"`

	// LastUsed is only set in a list of tokens. It is zero if no node knows of a use.
	LastUsed time.Time `json:"last_used,omitzero"`

	Created time.Time `json:"created"`
	By      string    `json:"by,omitempty"`     // the token that created this one; empty for an operator
	Expires time.Time `json:"expires,omitzero"` // zero means never

	// Hash verifies the secret. It is stored in the table and never sent to a client.
	Hash []byte `json:"hash,omitempty"`
}

// A TokenChange edits the rights of a token. The fields that are nil stay as they are.
type TokenChange struct {
	Tables  *[]string `json:"tables,omitempty"`
	Domains *[]string `json:"domains,omitempty"`
	Write   *bool     `json:"write,omitempty"`
	Admin   *bool     `json:"admin,omitempty"`
	Manage  *bool     `json:"manage,omitempty"`
	Expires *string   `json:"expires,omitempty"` // a time as in RFC 3339, or NeverExpires
}

// NeverExpires is the TokenChange.Expires that removes the expiry.
const NeverExpires = "never"

// A Value is the result of looking up one key.
type Value struct {
	Found bool   `json:"found"`
	Value []byte `json:"value"`
}

// A BatchChange is one change of a batch. It has either a value or Delete, and at most one of the
// three conditions.
type BatchChange struct {
	Table string `json:"table"`
	fsm.Entry
	Delete bool `json:"delete,omitempty"`

	// These shadow the fields of Entry, and have the meaning that they have in EntryDetails.
	Note    *string `json:"note,omitempty"`
	Expires string  `json:"expires,omitempty"`

	KeepTemporary bool `json:"keep_temporary,omitempty"` // see tables.Details

	IfExists *bool   `json:"if_exists,omitempty"`
	IfValue  *string `json:"if_value,omitempty"`
	IfMatch  *string `json:"if_match,omitempty"` // the ETag of the entry
}

// A BatchRequest is the body of POST /v1/batch. Its changes are made atomically.
type BatchRequest struct {
	Changes []BatchChange `json:"changes"`
}

// A ChangeReply is the reply to the change of one entry, or of a table's settings or existence.
type ChangeReply struct {
	Changed bool `json:"changed"` // false if everything already was as requested
	Review
}

// A BatchReply is the reply to a BatchRequest.
type BatchReply struct {
	Index   uint64 `json:"index"` // raft index of the change, by which it can be undone; 0 if nothing was committed
	Changed bool   `json:"changed"`
	Review
}

// A WatchLine is one line of the reply to a watch. Exactly one field is set.
type WatchLine struct {
	Event *fsm.Record `json:"event,omitempty"`
	At    uint64      `json:"at,omitempty"`    // all changes up to this index have been sent
	Error *Error      `json:"error,omitempty"` // why the watch ends
}

// A SyncLine is one line of the reply to a sync request. Progress lines have only Rows. The last
// line has either Result or Error.
type SyncLine struct {
	Rows   int64                  `json:"rows,omitempty"` // rows read so far
	Result *opresult.ImportResult `json:"result,omitempty"`
	Review *Review                `json:"review,omitempty"` // accompanies Result
	Error  *Error                 `json:"error,omitempty"`
}

// CheckChangeLimit implements the option max-change. It returns an error if an import changes or removes more than the given percentage of
// a table's entries.
func CheckChangeLimit(percent float64, entries, changed, removed int) error {
	if float64(changed+removed)*100 <= percent*float64(entries) {
		return nil
	}
	return ReasonChangeLimit.Errorf("change limit exceeded: %d of %d entries would be changed and %d removed, and max-change is %g%%",
		changed, entries, removed, percent)
}
