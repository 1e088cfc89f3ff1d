package cluster

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/cluster/store"
	"postraft/dict"
)

// warnings returns what this node has found wrong with the cluster and with its own configuration.
func (n *Node) warnings() []string {
	return slices.Concat(
		n.lagWarnings(),
		n.ruleWarnings(),
		n.survey.warnings(),
		n.nameWarnings(),
		n.rejoinWarnings(),
		n.joinWarnings(),
		n.identity.Warnings(),
	)
}

func (n *Node) lagWarnings() []string {
	if !n.lookups.isKnownBehind() || n.raft.leaderID() != "" && n.disk.Err() == nil {
		return nil // A node that follows a leader catches up in a moment, or the leader reports why it does not.
	}
	return []string{"other members have newer tables than this node, so it defers lookups until it has caught up"}
}

// ruleWarnings reports the pattern rules that have deferred a lookup within the last day. A sender retries a deferred message
// more often than that.
func (n *Node) ruleWarnings() []string {
	var warnings []string
	for _, rule := range n.fsm.State().LimitedRules() {
		if time.Since(rule.Last) < dict.Day {
			warnings = append(warnings, fmt.Sprintf("table %s, line %d: the rule has exceeded the work limit, so mail is deferred "+
				"(failed lookups: %d, the last at %s): rewrite it so that it backtracks less; see Pattern tables under MANAGING TABLES in postraft(1)",
				rule.Table, rule.Line, rule.Lookups, rule.Last.Format(time.DateTime)))
		}
	}
	return warnings
}

// nameWarnings reports servers that share a name.
func (n *Node) nameWarnings() []string {
	var warnings []string
	byName := groupByName(n.raft.serverIDs())
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		ids := byName[name]
		if len(ids) > 1 {
			warnings = append(warnings, fmt.Sprintf("%d members have the same name %s (%s): address them by ID, as in "+
				"\"postraft remove ID\"; to rename one, run \"postraft leave\" on it, set a unique name in postraft.cf, and start it "+
				"once with: postraft agent --reset", len(ids), name, strings.Join(ids, ", ")))
		}
	}
	return warnings
}

// rejoinWarnings reports that a node which was one of two has been reset. The other one cannot admit it without a quorum.
func (n *Node) rejoinWarnings() []string {
	if n.raft.formed() || !n.disk.Dir.Has(store.RejoinMark) {
		return nil
	}
	others := KnownMembers(string(n.disk.Dir), n.cfg.Name)
	if len(others) != 1 {
		return nil
	}
	return []string{fmt.Sprintf("this node was one of two, so %s may have lost the quorum that it needs to admit this node again; "+
		"if \"postraft status\" there shows no leader, run there: systemctl stop postraft && postraft recover --yes && "+
		"systemctl start postraft", others[0])}
}

// joinWarnings reports the names in Config.Join that do not resolve.
func (n *Node) joinWarnings() []string {
	var warnings []string
	unresolved := n.members.Unresolved()
	for _, name := range slices.Sorted(maps.Keys(unresolved)) {
		warnings = append(warnings, fmt.Sprintf("the join address %s does not resolve (%v): correct the join setting or the DNS record",
			name, unresolved[name]))
	}
	return warnings
}
