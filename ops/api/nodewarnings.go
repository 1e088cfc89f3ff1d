package api

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/cluster/trust"
	"postraft/dict"
)

// ResetMarkPrefix starts the reason that is stored in a data directory when an operator resets it.
// Such a reset needs no warning. The value is on disk, so it must not change.
const ResetMarkPrefix = "asked for with "

// How long past events remain among the warnings.
const (
	discardWarningPeriod      = dict.Day
	rejectedPeerWarningPeriod = 5 * time.Minute
)

// nodeWarnings derives the warnings about a node and its cluster from the node's status, with the
// most urgent first.
func nodeWarnings(status nodestatus.Status) []Warning {
	warnings := membershipWarnings(status)
	if status.Disk != nil {
		warnings = append(warnings, newWarning(WarnDisk, "%v", status.Disk))
	}
	warnings = append(warnings, discardWarnings(status)...)
	warnings = append(warnings, memberWarnings(status)...)
	warnings = append(warnings, voterWarnings(status)...)
	if time.Since(status.Strangers.Last) < rejectedPeerWarningPeriod {
		warnings = append(warnings, newWarning(WarnRejectedPeer,
			"a connection from %s was refused at %s: the peer does not have this cluster's secret, or its certificate is not accepted",
			status.Strangers.From, status.Strangers.Last.Format(time.TimeOnly)))
	}
	for _, condition := range status.Conditions {
		warnings = append(warnings, conditionWarning(WarnCluster, condition))
	}
	return warnings
}

func conditionWarning(kind WarningKind, condition nodestatus.Condition) Warning {
	warning := Warning{Kind: kind, Text: condition.Text, Advice: condition.Advice, Impact: ImpactNone}
	if condition.MayAffectMail {
		warning.Impact = ImpactUnknown
	}
	if condition.DefersMail {
		warning.Impact = ImpactDeferred
	}
	if condition.NeedsLeader {
		warning.Origin = Origin{Kind: OriginLeader}
	}
	return warning
}

// membershipWarnings reports a node that has no cluster or no leader.
func membershipWarnings(status nodestatus.Status) []Warning {
	isOneOfTwoVoters := len(status.Voters) == 2 && status.Role == nodestatus.RoleVoter
	switch {
	case status.Refusal != nil && (status.Refusal.LockedOut || status.Leader == ""):
		// The advice for a missing leader would split the cluster.
		warning := refusalWarning(*status.Refusal)
		warning.isOneOfTwoVoters = isOneOfTwoVoters
		return []Warning{warning}
	case status.Rejoins:
		return []Warning{newWarning(WarnRejoining, "this node has discarded its data and is waiting to reach a member of its cluster")}
	case len(status.Voters) == 0:
		return []Warning{noClusterWarning(status.Waiting)}
	case status.Leader == "":
		warning := newWarning(WarnNoLeader, "no leader: writes fail")
		warning.isOneOfTwoVoters = isOneOfTwoVoters
		return []Warning{warning}
	}
	return nil
}

// noClusterWarning reports a new node, with what it is waiting for if that is known.
func noClusterWarning(waiting nodestatus.Condition) Warning {
	warning := newWarning(WarnNoCluster, "this node has not joined a cluster yet")
	if waiting.Text != "" {
		warning.Text += "; " + waiting.Text
		warning.Advice = waiting.Advice
	}
	return warning
}

// refusalWarning reports the members with which this node cannot authenticate.
func refusalWarning(refusal nodestatus.Refusal) Warning {
	effect := "there is no leader, and writes fail"
	if refusal.LockedOut {
		effect = "this node gets no changes, and defers mail that could bounce"
	}
	warning := newWarning(WarnRefused, "the secret or certificate of this node does not match that of %s, so %s (%v)",
		strings.Join(refusal.By, ", "), effect, refusal.Cause)
	warning.Nodes = refusal.By
	return warning
}

// discardWarnings reports that the node has discarded its tables by itself. That lasts for a day, and for as long as a file with those
// tables awaits the operator.
func discardWarnings(status nodestatus.Status) []Warning {
	var facts []string
	discardedByItself := status.Discarded != "" && !strings.HasPrefix(status.Discarded, ResetMarkPrefix)
	if discardedByItself && time.Since(status.Started) < discardWarningPeriod {
		facts = append(facts, fmt.Sprintf("at %s this node discarded its data to fetch all tables from the cluster again: %s",
			status.Started.Format(time.DateTime), status.Discarded))
	}
	advice := "" // Without a file, the usual advice for the kind applies.
	if files := status.DivergedFiles; len(files) > 0 {
		facts = append(facts, "the cluster may have lost changes that only this node had; its previous tables are saved in "+
			strings.Join(files, ", "))
		advice = "compare them with: postraft snapshot restore --dry-run " + files[len(files)-1] +
			"; restore what is missing; to end this warning, move the file away and run: systemctl restart postraft"
	}
	if len(facts) == 0 {
		return nil
	}
	return []Warning{{Kind: WarnDiscarded, Text: strings.Join(facts, "; "), Advice: advice, Impact: ImpactUnknown}}
}

func memberWarnings(status nodestatus.Status) []Warning {
	var warnings []Warning
	for _, id := range slices.Sorted(maps.Keys(status.Faults)) {
		if id == status.ID && status.Disk != nil {
			continue // nodeWarnings has reported it
		}
		name := trust.NameOf(id)
		fault := status.FaultOf(id)
		warning := Warning{Kind: WarnFault, Text: fault.Text, Advice: fault.Advice, Nodes: []string{name}}
		if slices.Contains(status.FailingDisks, id) {
			warning.Origin = Origin{Kind: OriginDisk, Name: name}
		}
		warnings = append(warnings, warning)
	}
	if len(status.Failed) > 0 {
		warning := newWarning(WarnUnreachable, "unreachable members: %s", strings.Join(status.Failed, ", "))
		warning.Nodes = status.Failed
		warnings = append(warnings, warning)
	}
	return warnings
}

// voterWarnings reports the main reason why the cluster tolerates fewer failures than it could.
func voterWarnings(status nodestatus.Status) []Warning {
	down := downVoters(status)
	voters := len(status.Voters)
	up := voters - len(down)
	quorum := voters/2 + 1

	var warning Warning
	switch {
	case len(down) > 0 && status.Leader == "":
		return nil // The quorum may be lost already, because gossip takes some seconds to notice the latest failure.
	case len(down) > 0 && up == quorum:
		warning = newWarning(WarnQuorumAtRisk, "one more failure will cause quorum loss: only %d of %d voters are reachable", up, voters)
		warning.Nodes = down
	case voters < status.VotersWanted:
		warning = newWarning(WarnFewVoters, "only %d of %d configured voters: waiting for a healthy non-voter to promote",
			voters, status.VotersWanted)
	default:
		return nil
	}
	warning.Voters = voters
	return []Warning{warning}
}

// downVoters names the voters that are unreachable. It uses the ID of a voter whose name is not unique,
// as "postraft remove" requires.
func downVoters(status nodestatus.Status) []string {
	members := map[string]int{}
	for _, name := range slices.Concat(status.Alive, status.Failed) {
		members[name]++
	}
	var down []string
	for i, id := range status.FailedIDs {
		if !slices.Contains(status.VoterIDs, id) {
			continue
		}
		name := status.Failed[i]
		if members[name] > 1 {
			name = id
		}
		down = append(down, name)
	}
	return down
}

func newWarning(kind WarningKind, format string, args ...any) Warning {
	return Warning{Kind: kind, Text: fmt.Sprintf(format, args...)}
}
