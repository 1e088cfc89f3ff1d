package tables

import (
	"errors"
	"fmt"

	"postraft/cluster"
)

// Status returns the status of the node, with warnings about its tables.
func (n Node) Status() cluster.Status {
	s := n.Node.Status()
	s.Warnings = append(s.Warnings, n.TableWarnings(s)...)
	return s
}

// TableWarnings returns the warnings about the tables of a node with the status s.
func (n Node) TableWarnings(s cluster.Status) []string {
	var warnings []string
	warn := func(format string, args ...any) { warnings = append(warnings, fmt.Sprintf(format, args...)) }
	if err := n.FSM().Err(); err != nil {
		warn("%v", err)
	}
	if n.FSM().State().HasUncommittedTail() {
		warn("the newest log entries may be uncommitted: lookups of the keys that they change wait for a leader")
	}
	for _, t := range s.Tables {
		if t.Settings.MaxStaleness > 0 && errors.Is(n.CheckServing(t.Name), cluster.ErrStale) {
			warn("no leader for longer than max-staleness of table %s: lookups in it are deferred", t.Name)
		}
	}
	if m := s.TableMemory; m.Limit > 0 && m.Taken >= m.Limit/5*4 {
		warn("the tables are nearly full: %v; writes beyond the limit are refused", m)
	}
	for _, m := range s.TooSmall {
		warn("%s has too little memory for the tables: %v; it goes on answering and gets no vote, but may run out of memory: "+
			"give it more, or raise that limit", m.Node, m)
	}
	return warnings
}
