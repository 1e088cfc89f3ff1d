package database

// A copy that is behind its server changes nothing while the server works, but defers mail in the next outage. The operator should learn
// of it before then. So this file adds a warning to the status, and corrects the forecast of what an outage would do.
//
// A copy has two names: that of its server table, such as mysql:/etc/postfix/aliases.cf, and that of the raft table that stores it.

import (
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/proxy/copylag"
)

// copiesBehind returns the raft tables of the copies that are behind, sorted.
func (m *Manager) copiesBehind() []string {
	var behind []string
	for raftTable := range m.keeper.ServerTables() {
		if m.lags.Record(raftTable).IsBehind() {
			behind = append(behind, raftTable)
		}
	}
	slices.Sort(behind)
	return behind
}

// addLagWarnings adds a warning for each copy that is behind.
func (m *Manager) addLagWarnings(status *api.Status) {
	for _, raftTable := range m.copiesBehind() {
		status.AddWarning(m.lagWarning(raftTable))
	}
}

func (m *Manager) lagWarning(raftTable string) api.Warning {
	serverTable := m.keeper.ServerTables()[raftTable]
	record := m.lags.Record(raftTable)
	effect := effectInNextOutage()
	if record.Cause() == copylag.PrivilegeDenied || m.keeper.IsInOutage(serverTable) {
		effect = effectWhileServerFails()
	}
	text := fmt.Sprintf("the copy of %s is behind its server, so %s: it was %s, and %s",
		serverTable, effect.onCopy, record.DescribeLastSync(), describeCause(record.Cause()))
	return api.Warning{
		Kind:   api.WarnFallback,
		Table:  raftTable,
		Text:   text,
		Advice: lagAdvice(record.Cause(), raftTable),
		Origin: api.Origin{Kind: api.OriginCopiesBehind},
		Impact: effect.impact,
		Mail:   effect.onMail,
	}
}

// A lagEffect describes the consequences of a copy that is behind.
type lagEffect struct {
	impact api.Impact
	onCopy string
	onMail string
}

func effectInNextOutage() lagEffect {
	return lagEffect{
		impact: api.ImpactUnknown,
		onCopy: "it will not answer in an outage",
		onMail: "mail that needs this table will be deferred if its server fails",
	}
}

func effectWhileServerFails() lagEffect {
	return lagEffect{
		impact: api.ImpactDeferred,
		onCopy: "it does not answer, and mail is deferred",
		onMail: "mail that needs this table is deferred unless its server answers Postfix",
	}
}

func lagAdvice(cause copylag.Cause, raftTable string) string {
	if cause == copylag.PrivilegeDenied {
		return "grant the privilege again; then run: postraft source sync " + raftTable
	}
	return "repair the syncs; then run: postraft source sync " + raftTable
}

func describeCause(cause copylag.Cause) string {
	switch cause {
	case copylag.PrivilegeDenied:
		return "the server has since denied Postfix's account the privilege to read the table"
	case copylag.KeptAnswering:
		return "the server has kept answering since"
	default:
		return "the server has since given other answers"
	}
}

// lagObstacles returns the reasons why mail would not survive an outage of serverTables: one for each table whose copy is behind.
func (m *Manager) lagObstacles(serverTables []string) []api.Obstacle {
	var obstacles []api.Obstacle
	for _, raftTable := range m.copiesBehind() {
		serverTable := m.keeper.ServerTables()[raftTable]
		if !slices.Contains(serverTables, serverTable) {
			continue
		}
		nameInMainCF := serverTable
		if _, isMigrated := m.keeper.Originals()[raftTable]; isMigrated {
			nameInMainCF = dict.RaftType + ":" + raftTable
		}
		reason := "its copy is behind the server, and was " + m.lags.Record(raftTable).DescribeLastSync()
		obstacles = append(obstacles, api.Obstacle{Table: nameInMainCF, Reason: reason})
	}
	return obstacles
}
