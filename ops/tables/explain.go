package tables

import (
	"fmt"

	"postraft/dict"
	"postraft/fsm"
)

// An Explanation is the result of a lookup on this node, with the facts that led to it.
type Explanation struct {
	Table   string `json:"table"`
	Type    string `json:"type"`
	Key     string `json:"key"`
	Asked   string `json:"asked"` // the key as it was looked up: folded, unless exact was set or it is a pattern table
	Found   bool   `json:"found"`
	Value   string `json:"value"`
	Line    int    `json:"line,omitempty"` // of the rule that matched, in a pattern table
	Rule    string `json:"rule,omitempty"`
	Version uint64 `json:"version"` // of the table
	Index   uint64 `json:"index"`   // newest raft index that the node has applied
	Node    string `json:"node"`
	Leader  string `json:"leader"` // empty if none is known
	AgeMS   int64  `json:"age_ms"` // since the last message from the leader; 0 on the leader

	ValueBase64 string `json:"value_base64,omitempty"` // only if the value is not UTF-8
}

// ValueBytes returns the value, byte for byte.
func (e *Explanation) ValueBytes() []byte { return fsm.ToBytes(e.Value, e.ValueBase64) }

// Explain looks up a key in the tables of this node. Unless exact is set or the table is a pattern table, it folds the
// key as Postfix does.
func (n Node) Explain(table string, key []byte, exact bool) (Explanation, error) {
	if n.limited() && (!n.Owner(table)(key) || dict.IsPattern(n.TypeOf(table, ""))) {
		return Explanation{}, n.otherDomain("this key is not among them")
	}
	if exact {
		return n.ExplainFlags(table, key, 0)
	}
	return n.ExplainFlags(table, key, dict.FoldFix)
}

// ExplainFlags is like Explain, for a lookup with the flags FoldFix and NoRegSub of Postfix. It ignores Node.Domains.
func (n Node) ExplainFlags(table string, key []byte, flags dict.Flags) (e Explanation, err error) {
	if err := n.CheckServing(table); err != nil {
		return e, err
	}
	s := n.FSM().State()
	t, ok := s.Table(table)
	if !ok {
		return e, fmt.Errorf("table %s: %w", table, dict.ErrNoTable)
	}
	asked := key
	if flags&dict.FoldFix != 0 && !dict.IsPattern(t.Type) {
		asked = dict.AppendFoldAs(nil, key, t.Settings.NoUTF8)
	}
	if _, _, err := s.Lookup(table, asked); err != nil { // returns dict.ErrRetry if an uncommitted log entry may change the key
		return e, err
	}
	m, err := t.Match(asked, flags&dict.NoRegSub)
	if err == nil && !m.Found {
		err = n.CheckComplete()
	}
	status := n.Status()
	return Explanation{Table: table, Type: t.Type, Key: string(key), Asked: string(asked), Found: m.Found, Value: string(m.Value),
		Line: m.Line, Rule: m.Rule, Version: t.Version, Index: s.Index, Node: status.Name, Leader: status.Leader,
		AgeMS: status.Staleness.Milliseconds(), ValueBase64: fsm.Base64IfBinary(m.Value)}, err
}

// LastChange returns the newest change of the entry that a lookup has found. For a rule it is the newest change of the table.
// The Event is empty if the history may lack the newest change.
func (n Node) LastChange(e Explanation) Event {
	s := n.FSM().State()
	events, begin := n.FSM().History().Records(s, e.Table)
	if !dict.IsPattern(e.Type) {
		events, _ = n.eventsOf(s, e.Table, []byte(e.Asked))
	}
	if len(events) == 0 || events[len(events)-1].Index < begin {
		return Event{}
	}
	return events[len(events)-1]
}
