package cluster

// This file finds the warnings in the Status of a node.

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/cluster/store"
	"postraft/dict"
)

// conditions returns what this node has found wrong with the cluster and with its own configuration.
func (n *Node) conditions() []nodestatus.Condition {
	return slices.Concat(
		n.corruptionWarnings(),
		n.lagWarnings(),
		n.repairWarnings(),
		n.ruleWarnings(),
		n.survey.warnings(),
		n.nameWarnings(),
		n.versionWarnings(),
		n.rejoinWarnings(),
		n.joinWarnings(),
		n.certificateWarnings(),
	)
}

func (n *Node) certificateWarnings() []nodestatus.Condition {
	var warnings []nodestatus.Condition
	for _, text := range n.identity.Warnings() {
		warnings = append(warnings, nodestatus.Condition{Text: text, Advice: "renew the certificate; then run: systemctl reload postraft"})
	}
	return warnings
}

func (n *Node) lagWarnings() []nodestatus.Condition {
	if !n.lookups.isKnownBehind() || n.raft.leaderID() != "" && n.disk.Err() == nil {
		return nil // A node that follows a leader catches up in a moment, or the leader reports why it does not.
	}
	return []nodestatus.Condition{{
		Text:        "other members have newer tables than this node, so it defers lookups until it has caught up",
		NeedsLeader: true,
	}}
}

// ruleWarnings reports the pattern rules that have deferred a lookup within the last day. A sender retries a deferred message
// more often than that.
func (n *Node) ruleWarnings() []nodestatus.Condition {
	var warnings []nodestatus.Condition
	for _, rule := range n.fsm.State().LimitedRules() {
		if time.Since(rule.Last) < dict.Day {
			warnings = append(warnings, nodestatus.Condition{
				Text: fmt.Sprintf("table %s, line %d: the rule has exceeded the work limit, so mail is deferred (failed lookups: %d, the last at %s)",
					rule.Table, rule.Line, rule.Lookups, rule.Last.Format(time.DateTime)),
				Advice:     "rewrite it so that it backtracks less; see Pattern tables under MANAGING TABLES in postraft(1)",
				DefersMail: true,
			})
		}
	}
	return warnings
}

func (n *Node) nameWarnings() []nodestatus.Condition {
	var warnings []nodestatus.Condition
	byName := groupByName(n.raft.serverIDs())
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		ids := byName[name]
		if len(ids) > 1 {
			warnings = append(warnings, nodestatus.Condition{
				Text: fmt.Sprintf("%d members have the same name %s (%s)", len(ids), name, strings.Join(ids, ", ")),
				Advice: `address them by ID, as in "postraft remove ID"; to rename one, run "postraft leave --yes" on it, ` +
					"and then on a member: postraft invite | ssh HOST postraft init --join - --switch-cluster --name NAME",
			})
		}
	}
	return warnings
}

// rejoinWarnings reports that a node which was one of two has been reset. The other one cannot admit it without a quorum.
func (n *Node) rejoinWarnings() []nodestatus.Condition {
	if n.raft.formed() || !n.disk.Dir.Has(store.RejoinMark) {
		return nil
	}
	others := KnownMembers(string(n.disk.Dir), n.cfg.Name)
	if len(others) != 1 {
		return nil
	}
	return []nodestatus.Condition{{
		Text:   fmt.Sprintf("this node was one of two, so %s may have lost the quorum that it needs to admit this node again", others[0]),
		Advice: `if that node has no leader either, run there: systemctl stop postraft && postraft recover --yes && systemctl start postraft`,
	}}
}

func (n *Node) joinWarnings() []nodestatus.Condition {
	var warnings []nodestatus.Condition
	unresolved := n.members.Unresolved()
	for _, name := range slices.Sorted(maps.Keys(unresolved)) {
		warnings = append(warnings, nodestatus.Condition{
			Text:   fmt.Sprintf("the join address %s does not resolve (%v)", name, unresolved[name]),
			Advice: "correct the join setting or the DNS record",
		})
	}
	return warnings
}
