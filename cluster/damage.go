package cluster

// This file tells the operator about damaged data: what to do if the node cannot repair itself, and that it has done so.

import (
	"fmt"
	"time"

	"postraft/cluster/nodestatus"
)

// saveAdvice says how to get the tables out of a damaged directory. It precedes all other advice, because it is never wrong, and
// because the directory may hold the only copy of the newest writes.
func saveAdvice(dataDir string) string {
	return fmt.Sprintf(`save the tables that are still readable with "postraft snapshot save --data-dir %s FILE"`, dataDir)
}

// rebuildAdvice says how to continue if no node has intact data.
func rebuildAdvice(dataDir string) string {
	return fmt.Sprintf(`move %s away, start the agent once with --bootstrap-expect 1, and run "postraft snapshot restore FILE"`, dataDir)
}

// damageAdvice says what to do with a damaged node that has not started.
func damageAdvice(cfg Config) string {
	const manual = `See "Damaged data" in postraft-operations(7)`
	if len(cfg.Join) == 0 && len(KnownMembers(cfg.DataDir, cfg.Name)) == 0 {
		return fmt.Sprintf(`Stop the agent, and %s. If this is the only node, %s. If its cluster has other nodes, start it once with `+
			`"postraft agent --reset --join HOST" instead. %s`, saveAdvice(cfg.DataDir), rebuildAdvice(cfg.DataDir), manual)
	}
	return fmt.Sprintf(`If other nodes are merely down, start them, and then this one. Otherwise stop the agent, and %s. `+
		`If another node has the current tables, run "postraft recover" there unless it has a leader, and start this node once with `+
		`"postraft agent --reset". If none has, %s. %s`, saveAdvice(cfg.DataDir), rebuildAdvice(cfg.DataDir), manual)
}

// repairWarnings reports an automatic repair for a day.
func (n *Node) repairWarnings() []nodestatus.Condition {
	repair := n.disk.LastRepair
	if !repair.IsRecent() {
		return nil
	}
	return []nodestatus.Condition{{
		Text: fmt.Sprintf("at %s this node set its damaged data aside, to repair it from the other nodes: %s",
			repair.Time.Local().Format(time.DateTime), repair.Damage),
		Advice: "check the disk; this warning ends after a day, or when you delete " + repair.KeptIn,
	}}
}

// corruptionWarnings reports that a bit has flipped in the tables in memory. The node does not restart by itself, because a fault in that
// check would stop all nodes at once.
func (n *Node) corruptionWarnings() []nodestatus.Condition {
	err := n.fsm.Corruption()
	if err == nil {
		return nil
	}
	return []nodestatus.Condition{{
		Text:          fmt.Sprintf("%v, so lookups may be wrong; the previous snapshots and backups are kept", err),
		Advice:        "have this host's memory tested; to load the tables from disk again, run now: systemctl restart postraft",
		MayAffectMail: true,
	}}
}
