package tables

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/cluster/nodestatus"
	"postraft/fsm"
)

// historyLossPeriod is how long discarded history remains among the warnings. No action of an
// operator could clear that warning, so it expires.
const historyLossPeriod = 24 * time.Hour

// Status returns the status of the node, including warnings about its tables.
func (n Node) Status() nodestatus.Status {
	status := n.Node.Status()
	for _, condition := range n.TableConditions(status) {
		status.Warnings = append(status.Warnings, condition.String())
	}
	return status
}

// ClusterStatus returns the status of the node without the warnings about its tables.
func (n Node) ClusterStatus() nodestatus.Status {
	return n.Node.Status()
}

// TableConditions returns what is wrong with the tables of a node with the given status.
func (n Node) TableConditions(status nodestatus.Status) []nodestatus.Condition {
	conditions := slices.Concat(n.servingConditions(status), memoryConditions(status))
	for _, loss := range n.FSM().History().Losses() {
		if time.Since(loss.Time) < historyLossPeriod {
			conditions = append(conditions, nodestatus.Condition{
				Text:   describeLoss(loss),
				Advice: "nothing needs repair; this warning ends after a day, or when you run: systemctl restart postraft",
			})
		}
	}
	return conditions
}

// servingConditions explains why the node defers some lookups.
func (n Node) servingConditions(status nodestatus.Status) []nodestatus.Condition {
	var conditions []nodestatus.Condition
	if err := n.FSM().Err(); err != nil {
		conditions = append(conditions, nodestatus.Condition{
			Text:       err.Error(),
			Advice:     "install the version that the other relays run",
			DefersMail: true,
		})
	}
	for _, table := range status.Tables {
		if table.Settings.MaxStaleness > 0 && errors.Is(n.CheckServing(table.Name), cluster.ErrStale) {
			conditions = append(conditions, nodestatus.Condition{
				Text:        fmt.Sprintf("no leader for longer than max-staleness of table %s: lookups in it are deferred", table.Name),
				DefersMail:  true,
				NeedsLeader: true,
			})
		}
	}
	return conditions
}

// memoryConditions reports tables that approach the memory limit, or exceed that of a member.
func memoryConditions(status nodestatus.Status) []nodestatus.Condition {
	var conditions []nodestatus.Condition
	memory := status.TableMemory
	nearlyFull := memory.Limit / 5 * 4
	if memory.Limit > 0 && memory.Taken >= nearlyFull {
		conditions = append(conditions, nodestatus.Condition{
			Text:   fmt.Sprintf("the tables are nearly full: %v; writes beyond the limit are refused", memory),
			Advice: raiseLimitAdvice(memory.Node),
		})
	}
	for _, member := range status.TooSmall {
		conditions = append(conditions, nodestatus.Condition{
			Text: fmt.Sprintf("%s has too little memory for the tables: %v; it keeps serving as a non-voter, but may run out of memory",
				member.Node, member),
			Advice: raiseLimitAdvice(member.Node),
		})
	}
	return conditions
}

func raiseLimitAdvice(node string) string {
	return fmt.Sprintf("on %s, add memory or raise max_table_bytes; then run there: systemctl restart postraft", node)
}

func describeLoss(loss fsm.HistoryLoss) string {
	subject := "history"
	if loss.Table != "" {
		subject = "history of table " + loss.Table
	}
	return fmt.Sprintf("%s was discarded on this node at %s: %s; no table entries were lost",
		subject, loss.Time.UTC().Format(time.RFC3339), loss.Reason)
}
