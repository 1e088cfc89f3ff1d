package aliases

// An alias turns a message into one copy for each final recipient. This file describes what becomes of those copies. If
// sales@example.com leads to ann and bob, and bob has no mailbox, the outcome has ann as delivered and one fault for bob.

import (
	"slices"
	"strings"

	"postraft/ops/api"
)

// A fault is the failure of one copy of a message, for a reason that lies in the tables.
type fault struct {
	kind    api.ProblemKind
	address string
	reason  string

	transport string // only its name

	// mayBeIntended is true for a copy that is discarded, or that is refused in a domain which is not hosted.
	mayBeIntended bool
}

// cause returns what other aliases with the same fault have in common.
func (f fault) cause() string {
	if f.kind == api.UnknownTransport || f.kind == api.AliasLoop {
		return f.reason
	}
	return strings.ToLower(f.address)
}

func (f fault) isSameAs(other fault) bool {
	return f.kind == other.kind && strings.EqualFold(f.address, other.address)
}

// An outcome is what becomes of the mail of a candidate in one version of the tables.
type outcome struct {
	address   string // the first one that was traced
	faults    []fault
	delivered map[string]bool // the copies that arrive, by address in lower case
	undecided string          // why some copy could not be traced; empty if all could
	isPrivate bool            // the mail passes through an entry that the caller may not see
}

// addFault adds a fault, unless the outcome has the same one already.
func (o *outcome) addFault(added fault) {
	if !slices.ContainsFunc(o.faults, added.isSameAs) {
		o.faults = append(o.faults, added)
	}
}

// isWorseThan reports whether mail that arrived before a change fails after it. One fault that replaces another is not worse.
func (o outcome) isWorseThan(before outcome) bool {
	if len(before.delivered) == 0 {
		return false
	}
	for address := range before.delivered {
		if !o.delivered[address] {
			return true
		}
	}
	return len(o.faults) > len(before.faults) && before.undecided == ""
}
