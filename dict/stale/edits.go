package stale

// Postfix no longer reads a file that a raft table has replaced, but people keep adding addresses to it. Until such an edit is merged, which
// may take weeks, the table is stale for the added addresses, and current for all others.
//
// The miss that rejects a recipient does not name that recipient. So a Search follows the misses of one Postfix process, which makes its
// lookups one after another. If an edit of /etc/postfix/virtual adds jobs@example.com:
//
//	virtual_alias_maps     jobs+cv@example.com   not found; a new search begins
//	virtual_alias_maps     jobs@example.com      not found; the edit has this key, and the search remembers that
//	virtual_mailbox_maps   jobs@example.com      if there is such a mailbox, the search ends here, and the mail is delivered
//	virtual_mailbox_maps   @example.com          "not found" would reject the recipient, and so becomes RETRY

import (
	"bytes"
	"slices"

	"postraft/dict"
	"postraft/dict/mailaddr"
)

// An Edit is what somebody has added to the original file of a raft table, and what that table still lacks.
type Edit struct {
	Table      string // the raft table
	Path       string // of the file
	AddsDomain bool   // one of the added keys may be a domain

	// Lookup returns the added value for a folded key. It must be safe for concurrent use, and should not allocate.
	Lookup func(key []byte) (value []byte, found bool)
}

// A Search is the state of one Postfix process in its search for a recipient. The zero value is ready for use. For each miss, call
// RecordMiss, and then RecordEdit with each edit. Repeating these calls has no further effect.
//
// Once its buffers have grown, a Search allocates nothing for ASCII keys.
type Search struct {
	key []byte // of the last miss, folded

	// These describe the current recipient, such as jobs+cv@example.com.
	user     []byte // jobs
	domain   []byte // example.com
	extended []byte // jobs+cv@example.com; empty if the address has no extension
	edits    []Edit // the edits that add the recipient, at most one for each table
}

// RecordMiss notes the key of a miss. The address of another recipient begins a new search.
func (s *Search) RecordMiss(rule *Rule, miss Miss) {
	s.key = dict.AppendFoldAs(s.key[:0], miss.Key, rule.NoUTF8)
	user, domain, _ := mailaddr.Cut(s.key)
	if len(user) == 0 || len(domain) == 0 {
		return // A partial key, such as "jobs" or "@example.com", continues the current search.
	}
	user, hasExtension := cutExtension(bytes.Trim(user, `"`), rule.Delimiters)
	isSameRecipient := bytes.Equal(user, s.user) && bytes.Equal(domain, s.domain)
	if !isSameRecipient {
		s.End()
		s.user = append(s.user, user...)
		s.domain = append(s.domain, domain...)
	}
	if hasExtension {
		s.extended = append(s.extended[:0], s.key...)
	}
}

// cutExtension returns "jobs" for the local part "jobs+cv", if "+" is one of the delimiters.
func cutExtension(localPart []byte, delimiters string) (user []byte, hasExtension bool) {
	i := bytes.IndexAny(localPart, delimiters)
	if i <= 0 {
		return localPart, false
	}
	return localPart[:i], true
}

// RecordEdit remembers an edit if it adds the key of the miss that RecordMiss has just noted.
func (s *Search) RecordEdit(rule *Rule, miss Miss, edit Edit) {
	// The agent may see no miss in the edited table in time: Postfix may read a local copy of that table, or look there only later.
	// So the misses in any table that can reject a recipient count too.
	isRelevant := miss.RaftTable == edit.Table || rule.canReject(miss.Table)
	hasSameTable := func(other Edit) bool { return other.Table == edit.Table }
	if isRelevant && !slices.ContainsFunc(s.edits, hasSameTable) && rule.isAddedBy(edit, s.key) {
		s.edits = append(s.edits, edit)
	}
}

// Edits returns the edits that add the current recipient. The result is valid until the next call of another method.
func (s *Search) Edits() []Edit {
	return s.edits
}

// End forgets the current recipient. Postfix ends its search when a lookup gets RETRY.
func (s *Search) End() {
	clear(s.edits)
	s.edits = s.edits[:0]
	s.user = s.user[:0]
	s.domain = s.domain[:0]
	s.extended = s.extended[:0]
}

// canReject reports whether a miss in a Postfix table can reject a recipient. RejectsOrBounces decides that for a particular key.
func (r *Rule) canReject(table string) bool {
	_, validatesRecipients := r.Deciders[table]
	_, isAccessList := r.AccessLists[table]
	rejectsUnlisted := r.Unlisted != nil && r.Unlisted.Table == table
	return validatesRecipients || isAccessList || rejectsUnlisted
}

// isAddedBy reports whether an edit adds a key, or the catch-all for its domain. An access rule that rejects the key adds no recipient.
func (r *Rule) isAddedBy(edit Edit, key []byte) bool {
	value, found := edit.Lookup(key)
	user, domain, _ := mailaddr.Cut(key)
	if !found && len(user) > 0 && len(domain) > 0 {
		catchAll := key[len(user):]
		value, found = edit.Lookup(catchAll)
	}
	if !found {
		return false
	}
	isBlocked := r.isAccessList(edit.Table) && isPermanentRejection(value)
	return !isBlocked
}

func (r *Rule) isAccessList(raftTable string) bool {
	for _, list := range r.AccessLists {
		if list.RaftTable == raftTable {
			return true
		}
	}
	return false
}
