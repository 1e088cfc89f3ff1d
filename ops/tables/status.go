package tables

import (
	"errors"
	"fmt"
	"time"

	"postraft/cluster"
	"postraft/fsm"
)

// historyLossShown is how long the status warns of discarded history. Nothing that an operator does would end the warning.
const historyLossShown = 24 * time.Hour

// Status returns the status of the node, with warnings about its tables.
func (n Node) Status() cluster.Status {
	s := n.Node.Status()
	warn := func(format string, args ...any) { s.Warnings = append(s.Warnings, fmt.Sprintf(format, args...)) }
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
	for _, loss := range n.FSM().History().Losses() {
		if time.Since(loss.Time) < historyLossShown {
			warn("%s", describeLoss(loss))
		}
	}
	return s
}

func describeLoss(loss fsm.HistoryLoss) string {
	what := "history"
	if loss.Table != "" {
		what = "history of table " + loss.Table
	}
	return fmt.Sprintf("%s was discarded on this node at %s: %s; no entry of a table was lost", what,
		loss.Time.UTC().Format(time.RFC3339), loss.Reason)
}
