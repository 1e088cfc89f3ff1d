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

// A Search is the state of one Postfix process in its search for a recipient. The zero value is ready for use. Once its buffers have
// grown, it allocates nothing for ASCII keys. Repeating a call with the same miss has no further effect.
type Search struct {
	key    []byte // of the current miss, folded
	user   []byte // of the recipient, without an extension
	domain []byte // of the recipient
	edits  []Edit // those that add the recipient

	extended []byte // the whole address of the recipient, if it has an extension
}

// Advance makes a miss the current one. A miss for another recipient begins a new search.
func (s *Search) Advance(rule *Rule, miss Miss) {
	s.key = dict.AppendFoldAs(s.key[:0], miss.Key, rule.NoUTF8)
	user, domain, _ := mailaddr.Cut(s.key)
	if len(user) == 0 || len(domain) == 0 {
		return // A partial key, such as "jobs" or "@example.com", continues the current search.
	}
	user = bytes.Trim(user, `"`)
	extension := bytes.IndexAny(user, rule.Delimiters)
	if extension > 0 {
		user = user[:extension]
	}
	if !bytes.Equal(user, s.user) || !bytes.Equal(domain, s.domain) {
		s.End()
		s.user = append(s.user, user...)
		s.domain = append(s.domain, domain...)
	}
	if extension > 0 {
		s.extended = append(s.extended[:0], s.key...)
	}
}

// Compare remembers an edit if it adds the key of the current miss, which the caller has passed to Advance.
//
// The misses in the edited table itself are not enough. Postfix may read that table through a local copy, or reach it only after the miss
// that must get RETRY. So the misses in a table that can reject a recipient are compared with every edit.
func (s *Search) Compare(rule *Rule, miss Miss, edit Edit) {
	if miss.RaftTable != edit.Table && !rule.canReject(miss.Table) {
		return
	}
	isRemembered := slices.ContainsFunc(s.edits, func(other Edit) bool { return other.Table == edit.Table })
	if !isRemembered && rule.isAddedBy(edit, s.key) {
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

// canReject reports whether RejectsOrBounces has a result for some misses in a table.
func (r *Rule) canReject(table string) bool {
	_, isDecider := r.Deciders[table]
	_, isAccessList := r.AccessLists[table]
	return isDecider || isAccessList || r.Unlisted != nil && r.Unlisted.Table == table
}

// isAddedBy reports whether an edit adds a key, or the catch-all for its domain. An access rule that rejects the key adds no recipient.
func (r *Rule) isAddedBy(edit Edit, key []byte) bool {
	value, found := edit.Lookup(key)
	user, domain, _ := mailaddr.Cut(key)
	if !found && len(user) > 0 && len(domain) > 0 {
		catchAll := key[len(user):]
		value, found = edit.Lookup(catchAll)
	}
	return found && !(r.isAccessList(edit.Table) && isPermanentRejection(value))
}

func (r *Rule) isAccessList(raftTable string) bool {
	for _, list := range r.AccessLists {
		if list.RaftTable == raftTable {
			return true
		}
	}
	return false
}
