package tables

import (
	"errors"
	"fmt"
	"time"

	"postraft/cluster"
	"postraft/fsm"
)

// historyLossPeriod is how long discarded history remains among the warnings. No action of an
// operator could clear that warning, so it expires.
const historyLossPeriod = 24 * time.Hour

// Status returns the status of the node, including warnings about its tables.
func (n Node) Status() cluster.Status {
	status := n.Node.Status()
	status.Warnings = append(status.Warnings, n.TableWarnings(status)...)
	return status
}

// TableWarnings returns the warnings about the tables of a node with the given status.
func (n Node) TableWarnings(status cluster.Status) []string {
	warnings := n.servingWarnings(status)
	warnings = append(warnings, memoryWarnings(status)...)
	for _, loss := range n.FSM().History().Losses() {
		if time.Since(loss.Time) < historyLossPeriod {
			warnings = append(warnings, describeLoss(loss))
		}
	}
	return warnings
}

// servingWarnings explains why the node defers some lookups.
func (n Node) servingWarnings(status cluster.Status) []string {
	var warnings []string
	if err := n.FSM().Err(); err != nil {
		warnings = append(warnings, err.Error())
	}
	if n.FSM().State().HasUncommittedTail() {
		warnings = append(warnings, "the newest log entries may be uncommitted: lookups of the keys that they change wait for a leader")
	}
	for _, table := range status.Tables {
		if table.Settings.MaxStaleness > 0 && errors.Is(n.CheckServing(table.Name), cluster.ErrStale) {
			warning := fmt.Sprintf("no leader for longer than max-staleness of table %s: lookups in it are deferred", table.Name)
			warnings = append(warnings, warning)
		}
	}
	return warnings
}

// memoryWarnings reports tables that approach the memory limit, or exceed that of a member.
func memoryWarnings(status cluster.Status) []string {
	var warnings []string
	memory := status.TableMemory
	nearlyFull := memory.Limit / 5 * 4
	if memory.Limit > 0 && memory.Taken >= nearlyFull {
		warnings = append(warnings, fmt.Sprintf("the tables are nearly full: %v; writes beyond the limit are refused", memory))
	}
	for _, member := range status.TooSmall {
		warning := fmt.Sprintf("%s has too little memory for the tables: %v; it keeps serving as a non-voter, but may run out of memory: "+
			"add memory, or raise that limit", member.Node, member)
		warnings = append(warnings, warning)
	}
	return warnings
}

func describeLoss(loss fsm.HistoryLoss) string {
	subject := "history"
	if loss.Table != "" {
		subject = "history of table " + loss.Table
	}
	return fmt.Sprintf("%s was discarded on this node at %s: %s; no table entries were lost",
		subject, loss.Time.UTC().Format(time.RFC3339), loss.Reason)
}
