// Package verdict turns the warnings of a status into incidents: one for each cause, with its effect on mail and what to do.
//
// A database that fails has two warnings for each of its tables, and one for its fallback copies. An operator should see one problem. So
// each warning is given an origin (origin.go), and the warnings with the same origin are described together. The first of them is the main
// one, because the status lists causes before their consequences. Only typed fields decide, and never the text of a message.
package verdict

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"postraft/ops/api"
)

// Incidents returns the incidents of a status, with the worst impact first. It uses only what the status shows, so a status that was
// redacted for a token yields incidents that the token may see.
func Incidents(status api.Status) []api.Incident {
	var incidents []api.Incident
	for _, g := range groupWarnings(status) {
		incidents = append(incidents, g.describe(status))
	}
	incidents = withReadiness(incidents, status)
	incidents = withoutPrematureReload(incidents, status)
	slices.SortStableFunc(incidents, func(a, b api.Incident) int {
		if a.Impact == b.Impact {
			return 0
		}
		if a.Impact.Worse(b.Impact) == a.Impact {
			return -1
		}
		return 1
	})
	return withoutUnfoundedPromises(incidents, status)
}

// withReadiness accounts for a node that does not answer Postfix. A missing leader is the likely cause, if there is such an incident.
func withReadiness(incidents []api.Incident, status api.Status) []api.Incident {
	if status.Ready || status.ServesStale {
		return incidents
	}
	i := slices.IndexFunc(incidents, func(incident api.Incident) bool {
		return meansNoLeader(incident.Kind) || incident.Kind == api.WarnDisk
	})
	if i < 0 {
		i = len(incidents)
		incidents = append(incidents, api.Incident{
			Summary: "this node does not answer lookups",
			Action:  "if that lasts, read the agent's log: journalctl -u postraft",
		})
	}
	incidents[i].Impact = api.ImpactDeferred
	incidents[i].Mail = "lookups in raft tables are deferred: " + status.NotReady
	return incidents
}

// withoutPrematureReload leaves out the advice to reload Postfix after deferred lookups, while another incident still defers some.
func withoutPrematureReload(incidents []api.Incident, status api.Status) []api.Incident {
	isReload := func(incident api.Incident) bool { return incident.Kind == api.WarnDeferred }
	stillDefers := slices.ContainsFunc(incidents, func(incident api.Incident) bool {
		return !isReload(incident) && (incident.Impact == api.ImpactDeferred || incident.Impact == api.ImpactNewDeferred)
	})
	if !stillDefers && !slices.ContainsFunc(status.TypedWarnings, mayDeferKnownMail) {
		return incidents
	}
	return slices.DeleteFunc(incidents, isReload)
}

func (g *group) describe(status api.Status) api.Incident {
	main := g.warnings[0]
	incident := api.Incident{
		Summary: g.summary(status),
		Since:   main.Since,
		Cause:   main.Cause,
		Action:  g.action(status),
		Kind:    main.Kind,
		Nodes:   main.Nodes,
	}
	for _, warning := range g.warnings {
		incident.Impact = incident.Impact.Worse(warning.MailImpact())
	}
	incident.Mail = describeMail(main, incident.Impact)
	if incident.Impact == api.ImpactUnknown && g.has(mayDeferKnownMail) {
		incident.Mail = mailMayWait
	}
	if g.isCausedByStart(status) {
		incident.Summary = "this node is catching up after its start; " + incident.Summary
		incident.Action = "wait a few seconds; then run: postraft status"
	} else if g.origin.Kind == api.OriginLeader {
		addNetworkCaveat(&incident)
	}
	if g.origin.Kind == api.OriginDatabase {
		addObstacles(&incident, g.origin.Name, status.Dependencies)
	} else {
		g.addUnusableCopy(&incident, status.Fallbacks)
	}
	return incident
}

// startPeriod is how long a healthy node may need after its start to find the leader, and to catch up.
const startPeriod = 15 * time.Second

// isCausedByStart reports whether a group shows only what every node goes through after its start, and no fault that waiting cannot end.
func (g *group) isCausedByStart(status api.Status) bool {
	if g.origin.Kind != api.OriginLeader || time.Since(status.Started) >= startPeriod {
		return false
	}
	faults := []api.WarningKind{api.WarnRefused, api.WarnNoCluster, api.WarnRejoining, api.WarnFault}
	hasFault := g.has(func(w api.Warning) bool { return slices.Contains(faults, w.Kind) })
	return !hasFault && (status.Leader != "" || len(status.FailedIDs) == 0)
}

// lacksQuorum reports whether half of the voters or more are unreachable.
func lacksQuorum(status api.Status) bool {
	isUp := func(id string) bool { return !slices.Contains(status.FailedIDs, id) }
	down := slices.DeleteFunc(slices.Clone(status.VoterIDs), isUp)
	return len(down) > 0 && 2*len(down) >= len(status.VoterIDs)
}

func describeMail(main api.Warning, impact api.Impact) string {
	relays := strings.Join(main.Nodes, " and ")
	switch {
	case main.Mail != "":
		return main.Mail
	case defaultOrigin(main) == api.Origin{Kind: api.OriginDisk} && impact == api.ImpactUnknown:
		return queueMayBeFull
	case isMirrorFailure(main):
		return "Postfix reads that mirror itself, so it misses changes, and mail is deferred if the file is missing or damaged"
	case listsFallbacksInUse(main):
		// No sync fails, or that would be the main warning. So the server may be back.
		return "mail to existing recipients is accepted; unknown recipients are deferred only while the server fails"
	case main.Setting == "watch_file" && main.Impact != "":
		return describePublishedFile(main.Impact)
	case main.Kind == api.WarnDeferred:
		return "mail for the addresses whose lookups have failed may still be deferred"
	case main.Kind == api.WarnAdoptedFile && impact == api.ImpactRejected:
		return "on " + relays + ", changes do not take effect, and mail for new recipients is rejected or bounces"
	case main.Kind == api.WarnAdoptedFile && impact == api.ImpactOutdated:
		return "mail to existing recipients is accepted, but Postfix on " + relays +
			" misses changes, and rejects the recipients that those add"
	default:
		return impact.Describe()
	}
}

// describePublishedFile returns the effect on mail of a watched file that cannot be imported, and that Postfix on this relay reads itself.
func describePublishedFile(impact api.Impact) string {
	const reason = "Postfix on this relay reads that file itself"
	switch impact {
	case api.ImpactDeferred:
		return reason + ", so all mail that needs the table is deferred"
	case api.ImpactRejected:
		return reason + ", and rejects the recipients that the file has lost; the other relays still accept them"
	case api.ImpactOutdated:
		return reason + ", so only the other relays miss its changes"
	default:
		return reason + ", so mail is deferred if the file is damaged, and may be rejected if it lacks entries"
	}
}

func (g *group) summary(status api.Status) string {
	main := g.warnings[0]
	alike := slices.DeleteFunc(slices.Clone(g.warnings), func(w api.Warning) bool { return w.Kind != main.Kind })
	switch {
	case g.origin.Kind == api.OriginLeader || g.origin.Kind == api.OriginMembers:
		return g.membershipSummary(status)
	case len(alike) == 1 || main.Kind == api.WarnFault:
		return main.Text
	case g.origin.Kind == api.OriginDatabase:
		return fmt.Sprintf("%d tables are not synchronized from %s", len(alike), cmp.Or(g.origin.Name, "a database"))
	case g.origin.Kind == api.OriginLostSources:
		return fmt.Sprintf("%d tables are no longer synchronized from their sources", len(alike))
	case main.Kind == api.WarnMissingTable:
		return fmt.Sprintf("Postfix looks up %d tables that do not exist, such as %s", len(alike), main.Table)
	default:
		return fmt.Sprintf("%s (and %d more like it)", main.Text, len(alike)-1)
	}
}

// membershipSummary puts the cause before the main warning, and adds which members are down, and what that means for the quorum.
func (g *group) membershipSummary(status api.Status) string {
	main := g.warnings[0]
	texts := []string{main.Text}
	if isWaitingTable(main) {
		texts = nil // The last clause names it with the others.
	}
	if fault, exists := g.firstOfKind(api.WarnFault); exists && main.Kind != api.WarnFault {
		texts = []string{fault.Text, main.Text}
	} else if main.Kind == api.WarnNoLeader && lacksQuorum(status) {
		texts = []string{"quorum is lost, so there is " + main.Text}
	}
	for _, warning := range g.warnings[1:] {
		if warning.Kind == api.WarnUnreachable || warning.Kind == api.WarnQuorumAtRisk {
			texts = append(texts, warning.Text)
		}
	}

	var waiting []string
	for _, warning := range g.warnings {
		if isWaitingTable(warning) {
			waiting = append(waiting, warning.Table)
		}
	}
	if len(waiting) > 0 {
		texts = append(texts, "the last changes of "+strings.Join(waiting, ", ")+" may be uncommitted, so the lookups that they affect wait")
	}
	return strings.Join(texts, "; ")
}

// addObstacles corrects the incident of a database without which this relay cannot handle mail to existing recipients. The agent's failure
// to read the database does not prove that Postfix fails too.
func addObstacles(incident *api.Incident, database string, dependencies []api.Dependency) {
	var obstacles []api.Obstacle
	for _, dependency := range dependencies {
		if dependency.Without == database {
			obstacles = append(obstacles, dependency.Obstacles...)
		}
	}
	if len(obstacles) == 0 {
		return
	}
	obstacle := obstacles[0]
	effect := "mail to existing recipients may wait in the queue"
	if i := slices.IndexFunc(obstacles, func(o api.Obstacle) bool { return !o.DelaysOnly }); i >= 0 {
		obstacle = obstacles[i]
		effect = "mail is deferred"
	}
	incident.Mail = fmt.Sprintf("if Postfix cannot use the database either, %s because of %s (%s)", effect, obstacle.Table, obstacle.Reason)
	if incident.Impact == api.ImpactRejected {
		incident.Mail += "; mail for new recipients may be rejected or bounce"
	}
	incident.Impact = incident.Impact.Worse(api.ImpactDeferred)
}

// addUnusableCopy corrects the incident of a fallback copy that cannot answer on this relay. Mail flows only while its server works.
func (g *group) addUnusableCopy(incident *api.Incident, copies []api.FallbackState) {
	for _, state := range copies {
		isUsable := state.Ready && !state.Distrusted
		isConcerned := g.has(func(w api.Warning) bool { return w.Table == state.Copy })
		if !isUsable && isConcerned && incident.Impact == api.ImpactNone {
			incident.Impact = api.ImpactUnknown
			incident.Mail = "mail is deferred whenever the server of " + state.Table + " fails, because its fallback copy cannot answer here"
		}
	}
}
