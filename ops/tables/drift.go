package tables

import (
	"bytes"
	"iter"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
)

// This file finds the changes of others that an apply would revert. It compares three versions of a table, as a merge in git does: the
// base, which the last apply has left, the current one, and the file.

// maxListedReverts limits Drift.Reverts.
const maxListedReverts = 200

// A Mark says that a table has equalled its file. An apply that changes nothing leaves no trace in the history, and the history
// forgets, so the caller keeps marks.
type Mark struct {
	Index     uint64 `json:"index"`
	Signature string `json:"signature"` // see fsm.Table.PermanentSignature
}

// Drift lists the changes of others that an apply reverts.
type Drift struct {
	Reverts     []Reversal `json:"reverts,omitempty"`
	MoreReverts int        `json:"more_reverts,omitempty"` // that are not listed
}

// Len returns the number of reverted changes.
func (d Drift) Len() int {
	return len(d.Reverts) + d.MoreReverts
}

// A Reversal is an entry, or a rule of a pattern table, that somebody else has changed since the last apply.
type Reversal struct {
	Table string  `json:"table"`
	Key   string  `json:"key"`     // empty for a rule
	Now   *string `json:"current"` // null if there is no entry
	File  *string `json:"file"`    // likewise

	// These describe that change, as in an Event. They are zero if the history no longer has it.
	Index uint64    `json:"index,omitempty"`
	Time  time.Time `json:"time,omitzero"`
	Way   string    `json:"way,omitempty"`
	Node  string    `json:"node,omitempty"`
	Token string    `json:"token,omitempty"`
	User  string    `json:"user,omitempty"`
}

// findDrift adds what a change of an existing table reverts to Result.Applied. If the base is unknown, that may be every entry that
// the change touches.
func (p *Plan) findDrift(table *TableChange, mark Mark) {
	current := p.Peek(table.Name)
	index := p.baseIndex(table.Name, mark)
	if current.Version <= index {
		return
	}
	base, _ := p.node.FSM().History().At(p.state, table.Name, index)
	if base == nil && current.PermanentSignature() == mark.Signature {
		return
	}

	reverts := revertedEntries(table.changes, base, p.now)
	if dict.IsPattern(current.Type) {
		reverts = revertedRules(base, current, table.payload.after)
	}
	drift := &p.result.Applied.Drift
	for change := range reverts {
		if len(drift.Reverts) == maxListedReverts {
			drift.MoreReverts++
			continue
		}
		drift.Reverts = append(drift.Reverts, p.describeReversal(table.Name, change, index))
	}
}

// baseIndex returns the index of the last apply of a table. Before the first one, it is that of the last import or of the creation,
// because that is how the table was deployed until then. It is 0 if neither is known.
func (p *Plan) baseIndex(name string, mark Mark) uint64 {
	var applied, imported uint64
	if mark.Index <= p.state.Index {
		applied = mark.Index
	}
	records, _ := p.node.FSM().History().Records(p.state, name)
	for i := range records {
		record := &records[i]
		switch {
		case record.Way == fsm.WayApply:
			applied = max(applied, record.Index)
		case record.Way == fsm.WayImport, record.Way == fsm.WayWatchFile, record.Way == fsm.WayServer, record.Whole && record.Before == nil:
			imported = record.Index
		}
	}
	if applied == 0 {
		return imported
	}
	return applied
}

// revertedEntries yields those changes of a hash table that overwrite a value or a note which differs from the base. base is nil if
// it is unknown. The permanent and the temporary value of a key count separately.
func revertedEntries(changes iter.Seq[fsm.Change], base *fsm.Table, now time.Time) iter.Seq[fsm.Change] {
	return filter(fsm.ByLayer(changes), func(change fsm.Change) bool {
		if base == nil {
			return true
		}
		was := base.Item(change.Key).At(now)
		is, wanted := change.OldItem(), change.NewItem()
		if is.IsTemporary() || wanted.IsTemporary() {
			return !was.WithPermanent(nil).Equal(is.At(now))
		}
		revertsValue := !sameValue(was.Permanent.Value, is.Permanent.Value) && !sameValue(is.Permanent.Value, wanted.Permanent.Value)
		revertsNote := was.Permanent.Note != is.Permanent.Note && is.Permanent.Note != wanted.Permanent.Note
		return revertsValue || revertsNote
	})
}

// revertedRules yields each line that others have added and the file lacks, each that they have removed and the file has, and each
// that they have moved and the file moves again. base is nil if it is unknown. The changes have no keys.
func revertedRules(base, current, wanted *fsm.Table) iter.Seq[fsm.Change] {
	planned := lineChanges(current.Permanent(), wanted.Permanent())
	removes, adds := changedLines(planned)
	othersRemoved, othersAdded := adds, removes
	if base != nil {
		othersRemoved, othersAdded = changedLines(lineChanges(base.Permanent(), current.Permanent()))
	}
	return func(yield func(fsm.Change) bool) {
		for _, change := range planned {
			removed, added := plainLine(change.Old), plainLine(change.New)
			// A line of somebody else that the file has in another place is not lost.
			revertsAddition := othersAdded[removed] && (!adds[removed] || othersRemoved[removed])
			revertsRemoval := othersRemoved[added] && !othersAdded[added]
			if (revertsAddition || revertsRemoval) && !yield(fsm.Change{Old: change.Old, New: change.New}) {
				return
			}
		}
	}
}

// changedLines returns the plainLine of each line that some changes remove or add, except for empty ones.
func changedLines(changes []fsm.Change) (removed, added map[string]bool) {
	removed = map[string]bool{}
	added = map[string]bool{}
	for _, change := range changes {
		removed[plainLine(change.Old)] = true
		added[plainLine(change.New)] = true
	}
	delete(removed, "")
	delete(added, "")
	return removed, added
}

// plainLine returns a line without the differences in white space.
func plainLine(line []byte) string {
	return strings.Join(strings.Fields(string(line)), " ")
}

// describeReversal names the author of what a change reverts. base is the index of the last apply.
func (p *Plan) describeReversal(name string, change fsm.Change, base uint64) Reversal {
	reversal := Reversal{Table: name, Key: string(change.Key)}
	if change.Old != nil {
		reversal.Now = new(string(change.Old))
	}
	if change.New != nil {
		reversal.File = new(string(change.New))
	}
	if event := p.revertedEvent(name, change); event.Index > base {
		reversal.Index = event.Index
		reversal.Time = event.Time
		reversal.Way = event.Way.String()
		reversal.Node = event.Node
		reversal.Token = event.Token
		reversal.User = event.User
	}
	return reversal
}

// revertedEvent returns the newest change of the value or the rule that a change overwrites. It is zero if the history lacks it.
func (p *Plan) revertedEvent(name string, change fsm.Change) Event {
	typ := p.Peek(name).Type
	key := change.Key
	if words := bytes.Fields(slices.Concat(change.Old, []byte(" "), change.New)); typ == dict.TypeCIDR && len(words) > 0 {
		key = words[0]
	}
	isTemporary := change.OldItem().IsTemporary() || change.NewItem().IsTemporary()
	if !hasExpressions(typ) {
		for _, event := range slices.Backward(p.node.keyHistory(p.state, name, key).Events) {
			if isTemporary || !event.OldItem().WithoutTemporary().Equal(event.NewItem().WithoutTemporary()) {
				return event
			}
		}
	}
	if dict.IsPattern(typ) {
		records, _ := p.node.FSM().History().Records(p.state, name)
		for _, record := range slices.Backward(records) {
			if record.Whole {
				return record
			}
		}
	}
	return Event{}
}
